// A test machine with a real Docker and the real kind, and the node image built from this checkout.
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { executable } from "../../../src/testing/executable.ts";
import { eventually } from "../../../src/testing/until.ts";
import { ok, type Result, type RunOptions } from "./cluster.ts";
import { OwnMachine } from "./own-machine.ts";
import { cached, must, peerCache } from "./peer-cache.ts";
import { debianRoot, dockerAndKind, nodeJsDirectory, realKind, root } from "./tools.ts";
import { tuning } from "./tuning.ts";

export const NODE_IMAGE = "kubun-node";

const COMMAND_TIMEOUT = 1_200_000;

/** No registry is asked for the Dockerfile's two base images: these stand in for them. */
export const BASE = "localhost/debian";
const BUILD_BASE = "localhost/node";
const BUILD_BASE_DOCKERFILE = `FROM ${BASE}
COPY --from=nodejs bin /usr/local/bin
COPY --from=nodejs lib /usr/local/lib
COPY ca-certificates.crt /etc/
ARG REGISTRY
ENV NODE_EXTRA_CA_CERTS=/etc/ca-certificates.crt npm_config_registry=$REGISTRY npm_config_update_notifier=false
`;

/**
 * The base image uses the machine's mirror of Debian, and so gets the machine's setting for old
 * indexes: a mirror that is a snapshot has expired ones.
 */
const IMPORT_BASE = `docker image inspect ${BASE} && exit
docker import "$0" ${BASE}
setting=$(apt-config dump Acquire::Check-Valid-Until)
docker build --network=none --tag=${BASE} - <<END
FROM ${BASE}
RUN echo '$setting' >/etc/apt/apt.conf.d/mirror
END`;

function environment(dir: string): Record<string, string> {
  const docker = dockerAndKind();
  mkdirSync(join(dir, "bin"), { recursive: true });
  writeFileSync(
    join(dir, "config.json"),
    JSON.stringify({ cliPluginsExtraDirs: [join(docker, "usr/libexec/docker/cli-plugins")] }),
  );
  writeFileSync(
    join(dir, "daemon.json"),
    JSON.stringify({ "data-root": join(dir, "data"), experimental: true }),
  );
  return {
    ...tuning,
    PATH: `${dir}/bin:${docker}/usr/bin:${docker}/usr/sbin:${process.env.PATH}`,
    DOCKER_HOST: `unix://${dir}/docker.sock`,
    DOCKER_CONFIG: dir,
    HOME: dir,
    KUBECONFIG: join(dir, "kubeconfig"),
  };
}

const commandOptions = (dir: string): RunOptions => ({
  cwd: root,
  env: environment(dir),
  timeout: COMMAND_TIMEOUT,
});

/** @param wrap returns the command that runs dockerd in its namespaces */
async function startDaemon(
  dir: string,
  wrap: (dockerd: string[]) => string[],
): Promise<Bun.Subprocess> {
  const env = environment(dir);
  const log = join(dir, "dockerd.log");
  // Its containerd would create /opt/containerd, and use the machine's /run/containerd.
  const mounts =
    'for dir in /opt /run/containerd /run/docker; do mkdir -p $dir; mount -t tmpfs tmpfs $dir; done; exec "$@"';
  const dockerd = [
    "dockerd",
    `--config-file=${dir}/daemon.json`,
    `--host=${env.DOCKER_HOST}`,
    "--pidfile=/run/docker/pid",
  ];
  const daemon = Bun.spawn(wrap(["unshare", "--mount", "sh", "-ec", mounts, "sh", ...dockerd]), {
    env,
    stderr: openSync(log, "w"),
  });
  await eventually(() => ok(["docker", "version"], { env }), {
    details: () => readFileSync(log, "utf8"),
  });
  return daemon;
}

/** Returns the flags with which `docker build` compiles kubun, as it does for a user. */
async function compilingFlags(dir: string): Promise<string[]> {
  const context = join(dir, "build-base");
  mkdirSync(context, { recursive: true });
  writeFileSync(join(context, "Dockerfile"), BUILD_BASE_DOCKERFILE);
  copyFileSync(
    process.env.NODE_EXTRA_CA_CERTS ?? "/etc/ssl/certs/ca-certificates.crt",
    join(context, "ca-certificates.crt"),
  );
  const registry = (await ok(["npm", "config", "get", "registry"])).trim();
  const flags = [
    `--tag=${BUILD_BASE}`,
    `--build-context=nodejs=${nodeJsDirectory}`,
    `--build-arg=REGISTRY=${registry}`,
  ];
  await ok(["docker", "build", ...flags, context], commandOptions(dir));
  return [`--build-arg=BUILD_BASE=${BUILD_BASE}`];
}

/**
 * Returns the flags that replace the Dockerfile's stage `executable` with what the runner has
 * compiled.
 */
function precompiledFlags(dir: string): string[] {
  const context = join(dir, "executable");
  mkdirSync(join(context, "release"), { recursive: true });
  copyFileSync(executable, join(context, `release/kubun-linux-${process.arch}`));
  // BuildKit looks up the image of the unused stage too.
  return [`--build-context=executable=${context}`, `--build-arg=BUILD_BASE=${BASE}`];
}

export interface BuildOptions {
  /** Whether the build compiles kubun too, which doubles its cost and needs `nodeJsDirectory`. */
  compiles?: boolean;
  /** Further shell commands that need the network. */
  script?: string;
  /** A minor version of Kubernetes. */
  version?: string;
}

/**
 * Calls `build` with the variables of a daemon that has the image BASE. It has the machine's
 * network, for packages, and changes nothing in it.
 * @param dir for Docker's data; the caller removes it
 */
export async function withBuildDaemon(
  dir: string,
  build: (env: Record<string, string>) => Promise<void>,
): Promise<void> {
  const untouched = ["--bridge=none", "--iptables=false", "--ip-forward=false"];
  await using _daemon = await startDaemon(dir, (dockerd) => [...dockerd, ...untouched]);
  await ok(["sh", "-ec", IMPORT_BASE, debianRoot()], commandOptions(dir));
  await build(environment(dir));
}

/**
 * The name under which the peer cache keeps Docker's data after a build. A later build starts from
 * it, and so does not install Debian's packages again. Docker decides which layers are still valid.
 */
const layersEntry = (): string =>
  `node-image-layers-${Bun.hash(readFileSync(join(root, "Dockerfile"))).toString(16)}`;

/** @param dir for Docker's data; the caller removes it */
export async function buildNodeImage(
  dir: string,
  { compiles = false, script = "", version = "" }: BuildOptions = {},
): Promise<void> {
  const data = join(dir, "data");
  const layers = join(peerCache, layersEntry());
  // A build that compiles is the one that users make, so it starts from nothing.
  if (!compiles && existsSync(layers)) {
    mkdirSync(dir, { recursive: true });
    await ok(["cp", "-a", layers, data], { timeout: COMMAND_TIMEOUT });
  }
  await withBuildDaemon(dir, async () => {
    const options = commandOptions(dir);
    const flags = compiles ? await compilingFlags(dir) : precompiledFlags(dir);
    flags.push(`--tag=${NODE_IMAGE}`, "--network=host", `--build-arg=BASE=${BASE}`);
    flags.push(`--build-arg=KUBERNETES_VERSION=${version}`);
    await ok(["docker", "build", ...flags, "."], options);
    await ok(["sh", "-ec", script], options);
  });
  if (!compiles && script === "")
    cached("docker", layersEntry(), (scratch) => must(["cp", "-a", data, "out"], scratch));
}

/** It has no route to anything outside, so a cluster that works there has pulled nothing. */
export class DockerHost implements AsyncDisposable {
  readonly #machine: OwnMachine;
  readonly #options: RunOptions;

  private constructor(machine: OwnMachine, dir: string) {
    this.#machine = machine;
    this.#options = commandOptions(dir);
  }

  /**
   * @param dir that of `buildNodeImage`
   * @param setup a shell script to run before Docker starts
   */
  static async boot(dir: string, setup = ""): Promise<DockerHost> {
    const machine = await OwnMachine.boot();
    const host = new DockerHost(machine, dir);
    // Lookups of outside names then fail at once.
    await host.sh(`ln -sf "${realKind()}" ~/bin/kind
      echo nameserver ${machine.address} >~/resolv.conf
      mkdir -p "$(dirname "$(readlink -m /etc/resolv.conf)")" && touch -a /etc/resolv.conf
      mount --bind ~/resolv.conf /etc/resolv.conf
      ${setup}`);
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
