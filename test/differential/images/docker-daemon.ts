// A Docker daemon that belongs to one test. It has its own socket, data and namespaces, and no
// network, so it pulls nothing.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../../src/platform/process.ts";
import { until } from "../../../src/testing/until.ts";
import { type EngineName, engineDirectory } from "../../e2e/support/tools.ts";

export interface DockerDaemon extends AsyncDisposable {
  /** With these variables, `docker` is this daemon's client. */
  env: Record<string, string>;
  /** What `docker build` runs. Calling it directly takes half the CPU time. */
  buildx: string;
  /** Writes an image to an archive. */
  save(image: string, file: string): Promise<void>;
}

/** containerd writes to /run and /opt wherever its own directories are. */
const MOUNTS = 'mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /opt; ip link set lo up; "$@"';

/**
 * @param dir a new directory, which the caller removes
 * @param hasOwnNetwork false to share the test's loopback, as Docker on the machine does
 */
export async function startDocker(
  name: EngineName,
  dir: string,
  hasOwnNetwork = true,
): Promise<DockerDaemon> {
  const files = engineDirectory(name);
  const [config, log, socket] = [
    join(dir, "daemon.json"),
    join(dir, "log"),
    join(dir, "docker.sock"),
  ];
  mkdirSync(dir);
  const plugins = [join(files, "usr/libexec/docker/cli-plugins")];
  writeFileSync(join(dir, "config.json"), JSON.stringify({ cliPluginsExtraDirs: plugins }));
  // Docker 20 would write its key to /etc/docker.
  writeFileSync(
    config,
    JSON.stringify(name === "docker-20" ? { "deprecated-key-path": join(dir, "key.json") } : {}),
  );
  const env = {
    PATH: `${files}/usr/bin:${files}/usr/sbin:${process.env.PATH}`,
    DOCKER_HOST: `unix://${socket}`,
    DOCKER_CONFIG: dir,
  };
  const namespaces = ["--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
  if (hasOwnNetwork) namespaces.push("--net");
  const dockerd = [
    "dockerd",
    `--config-file=${config}`,
    `--host=${env.DOCKER_HOST}`,
    `--data-root=${dir}/data`,
  ];
  const daemon = spawn(
    "unshare",
    [...namespaces, "sh", "-ec", MOUNTS, "sh", ...dockerd, "--bridge=none", "--iptables=false"],
    {
      env: { PATH: env.PATH },
      stdio: ["ignore", "ignore", openSync(log, "w")],
    },
  );
  const exited = once(daemon, "exit");
  async function stop(): Promise<void> {
    daemon.kill("SIGKILL");
    await exited;
  }
  try {
    await until(
      name,
      async () =>
        daemon.exitCode !== null ||
        (existsSync(socket) && (await run(["docker", "version"], { env })).code === 0),
    );
    if (daemon.exitCode !== null)
      throw new Error(`dockerd has exited:\n${readFileSync(log, "utf8")}`);
  } catch (error) {
    await stop();
    throw error;
  }
  async function save(image: string, file: string): Promise<void> {
    const response = await fetch(`http://localhost/images/${image}/get`, { unix: socket });
    if (!response.ok) throw new Error(`docker save ${image}: ${await response.text()}`);
    writeFileSync(file, await response.bytes());
  }
  return { env, buildx: join(plugins[0]!, "docker-buildx"), save, [Symbol.asyncDispose]: stop };
}
