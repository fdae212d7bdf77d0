// The steps of a job, as kubun, containerd and tar take them.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseDuration } from "../../src/api/codec/time.ts";
import { digestOf, MediaType } from "../../src/api/rules/image-manifest.ts";
import { namesIn } from "../../src/runtime/images/layer-pool.ts";
import { untilListening } from "../../src/testing/listening.ts";
import { until } from "../../src/testing/until.ts";
import { ok } from "../cluster.ts";
import { IMAGE_NAME, type JobImage } from "./image.ts";

/** Seconds, except for `disk` in MiB and the number of `downloads`. */
export type Figures = Partial<
  Record<"job" | "load" | "reload" | "pull" | "nextPull" | "delete" | "disk" | "downloads", number>
>;

const nodes = ["job-control-plane", "job-worker", "job-worker2"];

async function timed(work: () => Promise<unknown>): Promise<number> {
  const started = performance.now();
  await work();
  return (performance.now() - started) / 1000;
}

const diskMiB = async (dir: string): Promise<number> =>
  Number.parseInt(await ok(["du", "-smx", dir]), 10);

/** Keeps one measurement's writes out of the next. */
const settle = (dir: string): Promise<string> => ok(["sync", "-f", dir]);

function serveRegistry({ blobs, layerDigests }: JobImage) {
  const manifestDigest = digestOf(readFileSync(blobs["1"]!));
  const registry = { downloads: 0, name: "", [Symbol.dispose]: () => void server.stop(true) };
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    fetch({ method, url }) {
      const [kind, name = ""] = new URL(url).pathname.split("/").slice(-2);
      if (blobs[name] === undefined) return new Response(null, { status: 404 });
      if (method === "GET" && layerDigests.includes(name)) registry.downloads++;
      const headers = {
        "content-type": MediaType.manifest,
        "docker-content-digest": manifestDigest,
      };
      return new Response(Bun.file(blobs[name]), kind === "manifests" ? { headers } : {});
    },
  });
  registry.name = `localhost:${server.port}/${IMAGE_NAME}`;
  return registry;
}

class KindCluster {
  readonly #program: string;
  readonly #dir: string;
  readonly #env: Record<string, string>;

  constructor(program: string, dir: string) {
    this.#program = program;
    this.#dir = dir;
    // KUBUN_HOME also holds the layer cache, so it starts empty and the user's stays untouched.
    this.#env = {
      KUBUN_HOME: join(dir, "home"),
      KUBECONFIG: join(dir, "kubeconfig"),
      HOME: dir,
      KUBUN_IMAGE_CACHE_SIZE: "",
    };
  }

  kind(...args: string[]): Promise<string> {
    return ok([this.#program, "kind", ...args, "--name=job"], this.#env);
  }

  create(): Promise<string> {
    const config = {
      kind: "Cluster",
      apiVersion: "kind.x-k8s.io/v1alpha4",
      nodes: [{}, { role: "worker" }, { role: "worker" }],
    };
    writeFileSync(join(this.#dir, "kind.json"), JSON.stringify(config));
    return this.kind("create", "cluster", `--config=${join(this.#dir, "kind.json")}`);
  }

  /** Runs a pod on each node. */
  async run(image: string): Promise<void> {
    const items = nodes.map((nodeName) => ({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: nodeName },
      spec: { nodeName, terminationGracePeriodSeconds: 0, containers: [{ name: "job", image }] },
    }));
    writeFileSync(
      join(this.#dir, "pods.json"),
      JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    );
    await ok(["kubectl", "create", "-f", join(this.#dir, "pods.json")], this.#env);
    await ok(
      ["kubectl", "wait", "pods", "--all", "--for=condition=Ready", "--timeout=30m"],
      this.#env,
    );
  }

  /** Returns the seconds that the slowest node's kubelet reports for its pull. */
  async pull(image: string): Promise<number> {
    await this.run(image);
    return await until("an event for each pull", async () => {
      const events = await ok(
        ["kubectl", "get", "events", "--field-selector=reason=Pulled"],
        this.#env,
      );
      const times = [...events.matchAll(/Successfully pulled image \S+ in (\S+)/g)].map(
        ([, time]) => parseDuration(time!) / 1e9,
      );
      return times.length === nodes.length ? Math.max(...times) : undefined;
    });
  }
}

/** Mounts a new file system, in a file below `dir`. */
async function mountDisk(dir: string, mountPoint: string): Promise<AsyncDisposable> {
  const script = 'truncate -s 8G "$0"; mkfs.ext4 -q "$0"; mkdir -p "$1"; mount -o loop "$0" "$1"';
  await ok(["sh", "-ec", script, join(dir, "disk.img"), mountPoint]);
  return { [Symbol.asyncDispose]: async () => void (await ok(["umount", "--lazy", mountPoint])) };
}

/** @param isSplit puts the data directory on another file system than the layer cache */
export async function measureKubun(
  program: string,
  image: JobImage,
  dir: string,
  isSplit: boolean,
): Promise<Figures> {
  const home = join(dir, "home");
  const clusters = join(home, "clusters");
  await using _disk = isSplit ? await mountDisk(dir, clusters) : undefined;
  using registry = serveRegistry(image);
  const cluster = new KindCluster(program, dir);
  const figures: Figures = {};
  try {
    const create = await timed(() => cluster.create());
    figures.load = await timed(() => cluster.kind("load", "image-archive", image.archive));
    const run = await timed(() => cluster.run(IMAGE_NAME));
    figures.reload = await timed(() => cluster.kind("load", "image-archive", image.changedArchive));
    figures.delete = await timed(() => cluster.kind("delete", "cluster"));
    figures.job = create + figures.load + run + figures.delete;

    const trash = join(home, "layers/tmp");
    await until("the end of the deletion", () => namesIn(trash).length === 0);
    await settle(dir);
    await cluster.create();
    figures.pull = await cluster.pull(registry.name);
    figures.disk = (await diskMiB(home)) + (isSplit ? await diskMiB(clusters) : 0);
    await cluster.kind("delete", "cluster");

    await settle(dir);
    await cluster.create();
    figures.nextPull = await cluster.pull(registry.name);
    return { ...figures, downloads: registry.downloads };
  } finally {
    await cluster.kind("delete", "cluster");
  }
}

/** One copy of the image. */
export async function measureContainerd(image: JobImage, dir: string): Promise<Figures> {
  using registry = serveRegistry(image);
  const socket = join(dir, "containerd.sock");
  const config = join(dir, "config.toml");
  const plugins =
    'disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]';
  writeFileSync(
    config,
    `version = 2\nroot = "${dir}/root"\nstate = "${dir}/state"\n${plugins}\n[grpc]\naddress = "${socket}"\n`,
  );
  const daemon = Bun.spawn(["containerd", `--config=${config}`], {
    stdout: "ignore",
    stderr: "ignore",
  });
  const ctr = (...args: string[]) => ok(["ctr", `--address=${socket}`, "images", ...args]);
  try {
    await untilListening("containerd", socket, daemon);
    const pull = await timed(() => ctr("pull", "--plain-http", registry.name));
    const disk = await diskMiB(dir);
    const removal = await timed(() => ctr("rm", "--sync", registry.name));
    await settle(dir);
    const load = await timed(() => ctr("import", image.archive));
    return {
      pull,
      disk,
      delete: removal,
      load,
      reload: await timed(() => ctr("import", image.changedArchive)),
    };
  } finally {
    daemon.kill();
    await daemon.exited;
  }
}

/** One copy, with a process for each layer, and without hashing. */
export async function measureTar({ layers }: JobImage, dir: string): Promise<Figures> {
  const targets = layers.map((_, i) => join(dir, `layer${i}`));
  for (const target of targets) mkdirSync(target);
  const load = await timed(() =>
    Promise.all(layers.map((file, i) => ok(["tar", "-xf", file, "-C", targets[i]!]))),
  );
  const disk = await diskMiB(dir);
  // Files that have blocks on the disk take longer to delete, and a cluster's have them by then.
  await settle(dir);
  return { load, disk, delete: await timed(() => ok(["rm", "-r", ...targets])) };
}
