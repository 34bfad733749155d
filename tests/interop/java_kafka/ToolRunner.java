import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's tools one after the other in one JVM. A line of input has a main class, its standard input with "|"
 * for each newline, and its arguments, separated by tabs. The tool's output ends with a line "exit STATUS".
 */
public class ToolRunner {
    public static void main(String[] unused) throws Exception {
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        PrintStream out = System.out;
        AtomicInteger status = new AtomicInteger();
        System.setErr(out);
        Exit.setExitProcedure((code, message) -> status.accumulateAndGet(code, Math::max));
        for (String line; (line = commands.readLine()) != null;) {
            String[] fields = line.split("\t", -1);
            System.setIn(new ByteArrayInputStream(fields[1].replace('|', '\n').getBytes(StandardCharsets.UTF_8)));
            List<Runnable> hooks = new ArrayList<>();
            Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
            status.set(0);
            try {
                Object arguments = Arrays.copyOfRange(fields, 2, fields.length);
                Class.forName(fields[0]).getMethod("main", String[].class).invoke(null, arguments);
                hooks.forEach(Runnable::run);
            } catch (InvocationTargetException failure) {
                failure.getCause().printStackTrace(out);
                status.set(1);
            }
            out.println("\nexit " + status.get());
        }
        Runtime.getRuntime().halt(0);
    }
}
