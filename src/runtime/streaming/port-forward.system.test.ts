import { expect, test } from "bun:test";
import type { acceptPortForward, ByteStream, Upgrade } from "../../rpc/remotecommand/mod.ts";
import { lacks } from "../../testing/needs.ts";
import { servePortForward } from "./port-forward.ts";

const connectToPort80: typeof acceptPortForward = async (_, forward) =>
  forward(80, {} as ByteStream);

test.skipIf(lacks("root", "ip", "unshare")).each([
  ["up", "connection refused"],
  ["down", "network is unreachable"],
])("with the pod's loopback %s, a closed port is reported as '%s'", async (state, reason) => {
  await using pod = Bun.spawn(
    ["unshare", "--net", "sh", "-c", `ip link set lo ${state}; echo; exec cat`],
    { stdin: "pipe" },
  );
  await pod.stdout.getReader().read();
  const served = servePortForward(
    {} as Upgrade,
    { netns: `/proc/${pod.pid}/ns/net`, ports: [] },
    connectToPort80,
  );
  await expect(served).rejects.toThrow(
    `IPv4: dial tcp4 127.0.0.1:80: connect: ${reason} IPv6: dial tcp6 [::1]:80: `,
  );
});
