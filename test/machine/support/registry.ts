// Debian's docker-registry on the host's loopback, with TLS from a private CA and one image.
import { createHash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { issueCertificate } from "../../../src/platform/crypto/certificate.ts";
import { mustRun } from "../../../src/platform/process.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { until } from "../../../src/testing/until.ts";
import { HOST_ADDRESS } from "./virtual-machine.ts";

export interface Registry extends AsyncDisposable {
  port: number;
  /** The CA's certificate in PEM. */
  ca: string;
  /** A busybox, by the name that the virtual machine pulls it. */
  image: string;
}

const MAKE_LAYER = `cd "$1"
mkdir bin
cp "$(command -v busybox)" bin/
for applet in sh sleep cat wget; do ln -s busybox bin/$applet; done
tar -cf layer.tar bin`;

const DAY = 86_400_000;

const digestOf = (bytes: Uint8Array): string =>
  `sha256:${createHash("sha256").update(bytes).digest("hex")}`;

async function push(repository: string, ca: string, layer: Buffer<ArrayBuffer>): Promise<void> {
  const request = async (url: string, init: RequestInit): Promise<Response> => {
    const response = await fetch(url, { ...init, tls: { ca } });
    if (!response.ok)
      throw new Error(`${init.method} ${url}: ${response.status} ${await response.text()}`);
    return response;
  };
  const upload = async (mediaType: string, body: Buffer<ArrayBuffer>) => {
    const { headers } = await request(`${repository}/blobs/uploads/`, { method: "POST" });
    await request(`${headers.get("location")}&digest=${digestOf(body)}`, { method: "PUT", body });
    return { mediaType, digest: digestOf(body), size: body.length };
  };
  const config = {
    architecture: "amd64",
    os: "linux",
    // The command lets the image stand in for containerd's pause image.
    config: { Env: ["PATH=/bin"], Cmd: ["sleep", "1000000"] },
    rootfs: { type: "layers", diff_ids: [digestOf(layer)] },
  };
  const mediaType = "application/vnd.oci.image.manifest.v1+json";
  const manifest = {
    schemaVersion: 2,
    mediaType,
    config: await upload(
      "application/vnd.oci.image.config.v1+json",
      Buffer.from(JSON.stringify(config)),
    ),
    layers: [await upload("application/vnd.oci.image.layer.v1.tar", layer)],
  };
  await request(`${repository}/manifests/1`, {
    method: "PUT",
    headers: { "content-type": mediaType },
    body: JSON.stringify(manifest),
  });
}

export async function startRegistry(): Promise<Registry> {
  await using undo = new AsyncDisposableStack();
  const dir = mkdtempSync(join(tmpdir(), "kubun-registry-"));
  undo.defer(() => rmSync(dir, { recursive: true, force: true }));

  const validity = { notBefore: new Date(Date.now() - DAY), notAfter: new Date(Date.now() + DAY) };
  const ca = issueCertificate({ commonName: "registry-ca", isCa: true, ...validity });
  const server = issueCertificate(
    {
      commonName: "registry",
      usages: ["serverAuth"],
      hosts: ["127.0.0.1", HOST_ADDRESS],
      ...validity,
    },
    ca,
  );
  const port = freePort();
  const http = { addr: `127.0.0.1:${port}`, tls: { certificate: "cert.pem", key: "key.pem" } };
  writeFileSync(join(dir, "cert.pem"), server.cert);
  writeFileSync(join(dir, "key.pem"), server.key);
  writeFileSync(
    join(dir, "config.yaml"),
    JSON.stringify({ version: "0.1", storage: { inmemory: {} }, http }),
  );
  const child = Bun.spawn(
    ["setpriv", "--pdeathsig=KILL", "docker-registry", "serve", "config.yaml"],
    {
      cwd: dir,
      stdout: "ignore",
      stderr: "ignore",
    },
  );
  undo.defer(async () => {
    child.kill();
    await child.exited;
  });

  const api = `https://${http.addr}/v2`;
  await until("the registry answers", () =>
    fetch(`${api}/`, { tls: { ca: ca.cert } }).catch(() => undefined),
  );
  await mustRun(["sh", "-ec", MAKE_LAYER, "sh", dir]);
  await push(`${api}/box`, ca.cert, readFileSync(join(dir, "layer.tar")));
  const kept = undo.move();
  return {
    port,
    ca: ca.cert,
    image: `${HOST_ADDRESS}:${port}/box:1`,
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}
