apiVersion: 1
providers:
  - name: geminga
    type: file
    options: {path: /etc/dashboards}
