// A minimal API server for kubectl's exec, attach and port-forward.
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import type { Duplex } from "node:stream";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import type { Upgrade } from "../remotecommand/mod.ts";
import { selfSigned } from "./certificate.ts";

export interface TestApiserver {
  url: string;
  cert: string;
  /** The protocol of each upgrade request: "websocket" or "SPDY/3.1". */
  upgrades: string[];
  close(): Promise<void>;
}

const pod = {
  kind: "Pod",
  apiVersion: "v1",
  metadata: { name: "p", namespace: "default", uid: "1" },
  spec: {
    containers: [
      { name: "c", image: "i", stdin: true, tty: false, ports: [{ containerPort: 80 }] },
    ],
  },
  status: { phase: "Running" },
};
const resource = (name: string) => ({
  name,
  singularName: "",
  namespaced: true,
  kind: "Pod",
  verbs: ["get", "create"],
});
const responses: Record<string, unknown> = {
  "/api": { kind: "APIVersions", versions: ["v1"] },
  "/apis": { kind: "APIGroupList", apiVersion: "v1", groups: [] },
  "/api/v1": {
    kind: "APIResourceList",
    groupVersion: "v1",
    resources: ["pods", "pods/exec", "pods/attach", "pods/portforward"].map(resource),
  },
  "/api/v1/namespaces/default/pods/p": pod,
};

export async function testApiserver(
  serve: (upgrade: Upgrade, url: URL) => void,
  { cert, key }: KeyPair = selfSigned("testserver"),
): Promise<TestApiserver> {
  const upgrades: string[] = [];
  const sockets = new Set<Duplex>();
  const server = createServer({ cert, key }, (request, response) => {
    const body = responses[new URL(request.url!, "https://x").pathname];
    response.writeHead(body ? 200 : 404, { "content-type": "application/json" });
    response.end(
      JSON.stringify(
        body ?? {
          kind: "Status",
          apiVersion: "v1",
          status: "Failure",
          reason: "NotFound",
          code: 404,
        },
      ),
    );
  });
  server.on("upgrade", (request, socket, head) => {
    sockets.add(socket);
    upgrades.push(String(request.headers.upgrade));
    serve({ request, socket, head }, new URL(request.url!, "https://x"));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return {
    url: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    cert,
    upgrades,
    async close() {
      for (const socket of sockets) socket.destroy();
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
