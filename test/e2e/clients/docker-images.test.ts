// Images that Docker builds, for Tilt with a Tiltfile that knows nothing of kubun, and for the library.
//
// @peers docker tilt
// @not-on-deno the library runs the package's own launcher
// @long
// @reads docs/team.md src/cmd/tools/kind/ src/library/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { executable } from "../../../src/testing/executable.ts";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { condaDirectory } from "../support/conda-forge.ts";
import { DockerHost } from "../support/docker-host.ts";

const PROJECT = `mkdir ~/project; cd ~/project; cp "$(command -v busybox)" .
cat >Dockerfile <<END
FROM scratch
COPY busybox /
RUN ["/busybox", "sh", "-c", "echo built >/page"]
CMD ["/busybox", "tail", "-f", "/page"]
END
kubectl create deployment app --image=app --dry-run=client -o yaml >app.yaml
echo 'docker_build("app", "."); k8s_yaml("app.yaml")' >Tiltfile`;

const PROGRAM = `
import { Cluster, exec } from "kubun";
await using source = await Cluster.start({ nodes: 1 });
await source.loadImage("loaded:1");
await source.importImage(process.env.HOME + "/imported.tar");
await using clone = await source.clone();
const containers = ["loaded", "imported"].map((name) => ({ name, image: name + ":1" }));
await clone.in("v1/Pod").create({ metadata: { name: "app" }, spec: { containers } });
await clone.waitFor("v1/Pod", "app", "Ready");
const { stdout } = await exec(clone.client, "app", ["/busybox", "cat", "/page"], { container: "loaded" });
console.log(stdout.trim(), (await source.in("v1/Pod", "default").list()).items.length);`;

describe.skipIf(lacks(...containers, "busybox"))("with Docker", () => {
  let dir: string;
  let host: DockerHost;

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), "kubun-docker-"));
    host = await DockerHost.boot(dir);
    await host.sh(PROJECT);
  });
  afterAll(async () => {
    await host?.[Symbol.asyncDispose]();
    rmSync(dir, { recursive: true, force: true });
  });

  test("Tilt deploys an unchanged Tiltfile to a cluster of kubun as kind", async () => {
    const script = `export PATH=$(${executable} kind link):$PATH TILT_DISABLE_ANALYTICS=1; cd ~/project
      trap 'kind delete cluster >&2' EXIT
      kind create cluster >&2
      ${condaDirectory("tilt")}/bin/tilt ci --timeout 3m >&2
      kubectl logs deployment/app`;
    expect(await host.sh(script)).toBe("built");
  }, 300_000);

  test("the library loads and imports images, and a clone has them", async () => {
    await host.sh(
      `docker build -t loaded:1 -t imported:1 ~/project; docker save imported:1 -o ~/imported.tar`,
    );
    expect(await host.sh(`${process.execPath} -`, PROGRAM)).toBe("built 0");
  }, 300_000);
});
