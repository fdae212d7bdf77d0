// A fake kubelet that serves logs, exec and port forwards.
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { copy } from "../../../rpc/model/bytes.ts";
import {
  acceptExec,
  acceptPortForward,
  execStreams,
  exitStatus,
  queryOf,
} from "../../../rpc/remotecommand/mod.ts";
import type { TestApiServer } from "../../../testing/api-server.ts";

/**
 * Registers a node with the pod "p", which has a two-line log. Commands print "got INPUT" and the
 * terminal width, write their arguments to stderr, and exit with 7. Every port echoes.
 */
export async function startKubelet(
  s: TestApiServer,
  body: string | Uint8Array = "first\nsecond\n",
): Promise<AsyncDisposable & { urls: string[]; commands: string[][] }> {
  const urls: string[] = [];
  const commands: string[][] = [];
  const kubelet = createServer({
    ...s.pki.leaf({ name: "kubelet", commonName: "system:node:n", hosts: ["127.0.0.1"] }),
  });
  kubelet.on("request", (request, response) => {
    urls.push(request.url!);
    response.end(body);
  });
  kubelet.on("upgrade", async (request, socket, head) => {
    const upgrade = { request, socket, head };
    if (request.url!.startsWith("/portForward/"))
      return acceptPortForward(upgrade, (_, stream) => copy(stream.readable, stream));
    const session = await acceptExec(upgrade, execStreams(queryOf(upgrade)));
    if (!session) return;
    commands.push(queryOf(upgrade).getAll("command"));
    for await (const chunk of session.stdin ?? [])
      await session.stdout?.write(Buffer.concat([Buffer.from("got "), chunk]));
    await session.stderr?.write(
      Buffer.from(`ran ${queryOf(upgrade).getAll("command").join(" ")}\n`),
    );
    session.finish(exitStatus(7));
  });
  await new Promise<void>((resolve) => kubelet.listen(0, "127.0.0.1", resolve));
  const { port } = kubelet.address() as AddressInfo;
  const status = {
    addresses: [{ type: "InternalIP", address: "127.0.0.1" }],
    daemonEndpoints: { kubeletEndpoint: { Port: port } },
  };
  await s.call("POST", "/api/v1/nodes", { metadata: { name: "n" } });
  await s.call("PATCH", "/api/v1/nodes/n/status", { status }, "application/merge-patch+json");
  await s.call("POST", "/api/v1/namespaces/default/serviceaccounts", {
    metadata: { name: "default" },
  });
  const pod = {
    metadata: { name: "p" },
    spec: { nodeName: "n", containers: [{ name: "c", image: "x" }] },
  };
  await s.call("POST", "/api/v1/namespaces/default/pods", pod);
  return {
    urls,
    commands,
    async [Symbol.asyncDispose]() {
      kubelet.closeAllConnections();
      await new Promise((resolve) => kubelet.close(resolve));
    },
  };
}
