import io.fabric8.kubernetes.api.model.ConfigMap;
import io.fabric8.kubernetes.api.model.ConfigMapBuilder;
import io.fabric8.kubernetes.client.KubernetesClient;
import io.fabric8.kubernetes.client.KubernetesClientBuilder;
import io.fabric8.kubernetes.client.KubernetesClientException;
import io.fabric8.kubernetes.client.Watcher;
import io.fabric8.kubernetes.client.WatcherException;
import io.fabric8.kubernetes.client.dsl.PodResource;
import java.io.ByteArrayOutputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.LinkedBlockingQueue;

/** Uses fabric8's client as a program would. The pod "echo" must be running. */
public class Client {
  static final KubernetesClient client = new KubernetesClientBuilder().build();
  static final PodResource pod = client.pods().inNamespace("default").withName("echo");
  static final byte[] payload = new byte[5_000_000];

  public static void main(String[] args) throws Exception {
    new Random(1).nextBytes(payload);
    try (client) {
      switch (args[0]) {
        case "exec" -> exec();
        case "copy" -> copy();
        case "port_forward" -> portForward();
        case "watch" -> watch();
        case "apply" -> apply();
        default -> throw new IllegalArgumentException(args[0]);
      }
    }
  }

  static void expect(Object actual, Object expected) {
    if (!expected.equals(actual)) throw new AssertionError("expected " + expected + ", got " + actual);
  }

  static void expectPayload(byte[] actual) {
    int offset = Arrays.mismatch(actual, payload);
    if (offset >= 0) throw new AssertionError("got " + actual.length + " bytes, which differ at " + offset);
  }

  static ConfigMap configMap(String name, String value) {
    return new ConfigMapBuilder().withNewMetadata().withNamespace("default").withName(name).endMetadata().addToData("key", value).build();
  }

  static void exec() throws Exception {
    var out = new ByteArrayOutputStream();
    var err = new ByteArrayOutputStream();
    try (var session = pod.writingOutput(out).writingError(err).exec("sh", "-c", "echo out; echo err >&2; exit 3")) {
      expect(session.exitCode().get(), 3);
    }
    expect(List.of(out.toString(), err.toString()), List.of("out\n", "err\n"));
  }

  static void copy() throws Exception {
    expect(pod.file("/tmp/java").upload(Files.write(Path.of("sent"), payload)), true);
    var received = Path.of("received").toAbsolutePath();
    expect(pod.file("/tmp/java").copy(received), true);
    expectPayload(Files.readAllBytes(received));
  }

  static void portForward() throws Exception {
    var loopback = InetAddress.getLoopbackAddress();
    try (var forward = pod.portForward(7, loopback, 0); var socket = new Socket(loopback, forward.getLocalPort())) {
      var echoed = ForkJoinPool.commonPool().submit(() -> socket.getInputStream().readNBytes(payload.length));
      socket.getOutputStream().write(payload);
      expectPayload(echoed.get());
    }
  }

  static void watch() throws Exception {
    var events = new LinkedBlockingQueue<String>();
    var watcher = new Watcher<ConfigMap>() {
      public void eventReceived(Action action, ConfigMap map) {
        events.add(action + " " + map.getData().get("key"));
      }

      public void onClose(WatcherException cause) {
        events.add(cause.toString());
      }
    };
    var map = client.resource(configMap("java-watched", "one"));
    try (var watch = map.watch(watcher)) {
      map.create();
      client.resource(configMap("java-watched", "two")).update();
      map.delete();
      for (var event : List.of("ADDED one", "MODIFIED two", "DELETED two")) expect(events.take(), event);
    }
  }

  static void apply() {
    expect(client.resource(configMap("java", "one")).fieldManager("one").serverSideApply().getData().get("key"), "one");
    var second = client.resource(configMap("java", "two")).fieldManager("two");
    try {
      second.serverSideApply();
      throw new AssertionError("expected a conflict");
    } catch (KubernetesClientException error) {
      expect(error.getCode(), 409);
    }
    expect(second.forceConflicts().serverSideApply().getData().get("key"), "two");
  }
}
