// A test machine with a real Docker and the real kind, and the node image built from this checkout.
import { copyFileSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../../../src/testing/until.ts";
import { ok, type Result, type RunOptions } from "./cluster.ts";
import { OwnMachine } from "./own-machine.ts";
import { debianRoot, fetchEngine, nodeJsDirectory, realKind, root } from "./tools.ts";

export const NODE_IMAGE = "kubun-node";

const COMMAND_TIMEOUT = 1_200_000;

/** No registry is asked for the Dockerfile's two base images: these stand in for them. */
const BASE = "localhost/debian";
const BUILD_BASE = "localhost/node";
const BUILD_BASE_DOCKERFILE = `FROM ${BASE}
COPY --from=nodejs bin /usr/local/bin
COPY --from=nodejs lib /usr/local/lib
COPY ca-certificates.crt /etc/
ARG REGISTRY
ENV NODE_EXTRA_CA_CERTS=/etc/ca-certificates.crt npm_config_registry=$REGISTRY npm_config_update_notifier=false
`;

function environment(dir: string): Record<string, string> {
  const docker = fetchEngine("docker-26");
  mkdirSync(join(dir, "bin"), { recursive: true });
  writeFileSync(join(dir, "config.json"), JSON.stringify({ cliPluginsExtraDirs: [join(docker, "usr/libexec/docker/cli-plugins")] }));
  writeFileSync(join(dir, "daemon.json"), JSON.stringify({ "data-root": join(dir, "data"), experimental: true }));
  return {
    PATH: `${dir}/bin:${docker}/usr/bin:${docker}/usr/sbin:${process.env.PATH}`,
    DOCKER_HOST: `unix://${dir}/docker.sock`,
    DOCKER_CONFIG: dir,
    HOME: dir,
    KUBECONFIG: join(dir, "kubeconfig"),
  };
}

/** @param wrap returns the command that runs dockerd in its namespaces */
async function startDaemon(dir: string, wrap: (dockerd: string[]) => string[]): Promise<Bun.Subprocess> {
  const env = environment(dir);
  const log = join(dir, "dockerd.log");
  // Its containerd would create /opt/containerd, and use the machine's /run/containerd.
  const mounts = 'for dir in /opt /run/containerd /run/docker; do mkdir -p $dir; mount -t tmpfs tmpfs $dir; done; exec "$@"';
  const dockerd = ["dockerd", `--config-file=${dir}/daemon.json`, `--host=${env.DOCKER_HOST}`, "--pidfile=/run/docker/pid"];
  const daemon = Bun.spawn(wrap(["unshare", "--mount", "sh", "-ec", mounts, "sh", ...dockerd]), { env, stderr: openSync(log, "w") });
  await eventually(() => ok(["docker", "version"], { env }), { details: () => readFileSync(log, "utf8") });
  return daemon;
}

/**
 * Builds the node image with a daemon that has the machine's network, for packages, and changes nothing in it.
 * @param dir for Docker's data; the caller removes it
 * @param script further shell commands that need the network
 */
export async function buildNodeImage(dir: string, script = ""): Promise<void> {
  const untouched = ["--bridge=none", "--iptables=false", "--ip-forward=false"];
  await using _daemon = await startDaemon(dir, (dockerd) => [...dockerd, ...untouched]);
  const context = join(dir, "build-base");
  mkdirSync(context, { recursive: true });
  writeFileSync(join(context, "Dockerfile"), BUILD_BASE_DOCKERFILE);
  copyFileSync(process.env.NODE_EXTRA_CA_CERTS ?? "/etc/ssl/certs/ca-certificates.crt", join(context, "ca-certificates.crt"));
  const build = `docker image inspect ${BASE} >/dev/null || docker import "$1" ${BASE}
    docker build -t ${BUILD_BASE} --build-context nodejs="$2" --build-arg REGISTRY="$3" "$4"
    docker build -t ${NODE_IMAGE} --network host --build-arg BASE=${BASE} --build-arg BUILD_BASE=${BUILD_BASE} .
    ${script}`;
  const args = [debianRoot(), nodeJsDirectory, (await ok(["npm", "config", "get", "registry"])).trim(), context];
  await ok(["sh", "-ec", build, "sh", ...args], { cwd: root, env: environment(dir), timeout: COMMAND_TIMEOUT });
}

/** It has no route to anything outside, so a cluster that works there has pulled nothing. */
export class DockerHost implements AsyncDisposable {
  readonly #machine: OwnMachine;
  readonly #options: RunOptions;

  private constructor(machine: OwnMachine, dir: string) {
    this.#machine = machine;
    this.#options = { env: environment(dir), timeout: COMMAND_TIMEOUT };
  }

  /** @param dir that of `buildNodeImage` */
  static async boot(dir: string): Promise<DockerHost> {
    const machine = await OwnMachine.boot();
    const host = new DockerHost(machine, dir);
    // Lookups of outside names then fail at once.
    await host.sh(`ln -sf "${realKind()}" ~/bin/kind
      echo nameserver ${machine.address} >~/resolv.conf
      mkdir -p "$(dirname "$(readlink -m /etc/resolv.conf)")" && touch -a /etc/resolv.conf
      mount --bind ~/resolv.conf /etc/resolv.conf`);
    await startDaemon(dir, (dockerd) => machine.inside([...dockerd, "--ip6tables"]));
    return host;
  }

  /** Runs a shell script in the checkout. */
  run(script: string, stdin?: string): Promise<Result> {
    return this.#machine.run(["bash", "-ec", script], { ...this.#options, stdin });
  }

  /** The same, but it returns the output and throws for a failure. */
  async sh(script: string, stdin?: string): Promise<string> {
    return (await this.#machine.ok(["bash", "-ec", script], { ...this.#options, stdin })).trim();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#machine[Symbol.asyncDispose]();
  }
}
