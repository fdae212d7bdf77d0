// What the sandbox has in place of the internet: a registry and a resolver.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import dns from "dns-packet";

/** The sandbox's own address, which every node reaches. */
export const ADDRESS = "198.51.100.2";
export const HOSTS_DIRECTORY = "/etc/containerd/certs.d";

/** There is no `_default`, because the specs for private images serve a registry of their own. */
const REGISTRIES = ["registry.k8s.io", "invalid.registry.k8s.io", "docker.io", "gcr.io"];
const NXDOMAIN = 3;

interface Descriptor {
  mediaType: string;
  digest: string;
  annotations?: Record<string, string>;
}

/**
 * Serves an OCI image layout as a mirror of the suite's registries.
 * @param onMissing gets each image that was asked for, and that the layout lacks
 */
export function serveImages(layout: string, onMissing: (image: string) => void): Disposable {
  const index = JSON.parse(readFileSync(join(layout, "index.json"), "utf8"));
  const digests = new Map(
    (index.manifests as Descriptor[]).map(({ annotations, digest }) => [
      annotations?.["org.opencontainers.image.ref.name"],
      digest,
    ]),
  );
  const server = Bun.serve({
    hostname: ADDRESS,
    port: 0,
    async fetch(request) {
      const url = new URL(request.url);
      const [, name, type, reference] =
        /^\/v2\/(.+)\/(manifests|blobs)\/(.+)$/.exec(url.pathname) ?? [];
      if (reference === undefined) return new Response("{}");
      const image = `${url.searchParams.get("ns")}/${name}:${reference}`;
      const digest = /^sha256:[0-9a-f]{64}$/.test(reference) ? reference : digests.get(image);
      const file = Bun.file(join(layout, "blobs", ...(digest ?? "none").split(":")));
      if (!digest || !(await file.exists())) {
        onMissing(image);
        return new Response(null, { status: 404 });
      }
      const mediaType =
        type === "manifests" ? (await file.json()).mediaType : "application/octet-stream";
      return new Response(file, {
        headers: { "content-type": mediaType, "docker-content-digest": digest },
      });
    },
  });
  for (const registry of REGISTRIES) {
    const mirror = `http://${ADDRESS}:${server.port}`;
    mkdirSync(join(HOSTS_DIRECTORY, registry), { recursive: true });
    writeFileSync(join(HOSTS_DIRECTORY, registry, "hosts.toml"), `[host."${mirror}"]\n`);
  }
  return server;
}

/** Answers that no name exists. Without an answer, each search path would end in a timeout. */
export async function serveResolver(): Promise<Disposable> {
  const socket = await Bun.udpSocket({
    hostname: ADDRESS,
    port: 53,
    socket: {
      data(self, query, port, address) {
        const { id, questions } = dns.decode(query);
        const flags = dns.RECURSION_DESIRED | dns.RECURSION_AVAILABLE | NXDOMAIN;
        self.send(dns.encode({ type: "response", id, flags, questions }), port, address);
      },
      // A client may have gone by the time of the answer.
      error() {},
    },
  });
  return { [Symbol.dispose]: () => socket.close() };
}
