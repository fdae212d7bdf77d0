// Tests which pods may use an image that is already on the node.
import { afterAll, beforeEach, expect, spyOn, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FeatureGates } from "../../api/features/gates.ts";
import { withDefaults } from "../../api/options/settings.ts";
import { KEEP_IMAGE_ANNOTATION } from "../../api/rules/image-reference.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { until } from "../../testing/until.ts";
import type { Cri } from "../cri/client.ts";
import * as machine from "../node/machine.ts";
import { kubeletOptions } from "../settings.ts";
import { ImageCollector } from "./collector.ts";
import { authOf, type DockerConfig } from "./credentials.ts";
import { ImageManager, type ImageRequest, WaitError } from "./manager.ts";
import { PullRecords } from "./pull-records.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-pulls-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

/** A runtime that records pulls and requires a password for private images. */
class Runtime {
  readonly images = new Set<string>();
  readonly pulls: string[] = [];
  /** Further names of images. */
  readonly aliases = new Map<string, string>();
  capacity = Number.POSITIVE_INFINITY;

  readonly cri = {
    image: {
      imageStatus: async ({ image }: { image: { image: string } }) => {
        const id = [...this.images].find((i) => i === image.image || this.#id(image.image) === i);
        const annotations = { [KEEP_IMAGE_ANNOTATION]: String(id?.includes("loaded")) };
        const repoTags = [...this.aliases.keys()].filter((name) => !name.includes("@"));
        return { image: id && { id, size: 1n, repoTags, username: "", spec: { annotations } } };
      },
      pullImage: async ({
        image,
        auth,
      }: {
        image: { image: string };
        auth?: { password: string };
      }) => {
        this.pulls.push(`${image.image} ${auth?.password ?? "-"}`);
        if (image.image.startsWith("silent.test/")) await new Promise(() => {});
        if (image.image.includes("private") && !auth?.password.startsWith("right"))
          throw new Error("pull access denied");
        if (this.images.size >= this.capacity) throw new Error("write: no space left on device");
        this.images.add(this.#id(image.image));
        return { imageRef: this.#id(image.image) };
      },
      listImages: async () => ({
        images: [...this.images].map((id) => ({
          id,
          size: 1n,
          repoTags: [],
          repoDigests: [],
          spec: { annotations: { [KEEP_IMAGE_ANNOTATION]: String(id.includes("loaded")) } },
        })),
      }),
      removeImage: async ({ image }: { image: { image: string } }) =>
        this.images.delete(image.image),
      imageFsInfo: async () => ({ imageFilesystems: [] }),
    },
    runtime: { listContainers: async () => ({ containers: [] }) },
  } as unknown as Cri;

  #id(name: string): string {
    return `sha256:${this.aliases.get(name) ?? name}`;
  }
}

const secret = (name: string, password: string): DockerConfig => ({
  uid: name,
  namespace: "default",
  name,
  registries: { "reg.test": { username: "me", password } },
});

let n = 0;
let runtime: Runtime;
let manager: ImageManager;
let root: string;
beforeEach(() => {
  runtime = new Runtime();
  root = join(dir, `kubelet${n++}`);
  manager = new ImageManager(runtime.cri, new PullRecords(root));
});

/** Returns a new pod's result ("there" or its waiting reason) and the pulls that it caused. */
async function start(
  image: string,
  secrets: DockerConfig[] = [],
  imagePullPolicy = "IfNotPresent",
): Promise<[string, string[]]> {
  runtime.pulls.length = 0;
  const request = {
    pod: { metadata: { name: "p", uid: `pod-${n++}` } },
    container: { name: "c", image, imagePullPolicy },
    sandbox: {},
    runtimeHandler: "",
    credentials: async () => secrets,
    record: () => {},
    gates: new FeatureGates({}, DEFAULT_VERSION),
    signal: new AbortController().signal,
  } as unknown as ImageRequest;
  const outcome = await manager.ensure(request).then(
    () => "there",
    (error: unknown) => (error instanceof WaitError ? error.reason : String(error)),
  );
  return [outcome, [...runtime.pulls]];
}

test("a private image that one pod has pulled requires credentials from the next", async () => {
  const image = "reg.test/private:1";
  expect(await start(image, [secret("a", "right")])).toEqual(["there", [`${image} right`]]);
  expect(await start(image)).toEqual(["ErrImagePull", [`${image} -`]]);
  expect(await start(image, [secret("b", "wrong")])).toEqual(["ErrImagePull", [`${image} wrong`]]);
  expect(await start(image, [secret("b", "wrong")], "Never")).toEqual(["ErrImageNeverPull", []]);
  // The same Secret, another with the same content, and the first with a new password.
  for (const known of [secret("a", "right"), secret("c", "right"), secret("a", "right too")])
    expect(await start(image, [known])).toEqual(["there", []]);
  // Another Secret that the registry accepts is remembered too.
  expect(await start(image, [secret("d", "right 2")])).toEqual(["there", [`${image} right 2`]]);
  expect(await start(image, [secret("d", "right 2")])).toEqual(["there", []]);
});

test("an image that is loaded while its pull hangs is used, unlike one that another pull brings", async () => {
  const clock = new SimulatedClock();
  manager = new ImageManager(runtime.cri, new PullRecords(root), undefined, undefined, clock);
  const outcomes: string[] = [];
  const images = ["silent.test/pulled:1", "silent.test/loaded:1"];
  for (const image of images)
    void start(image).then(([outcome]) => outcomes.push(`${image} ${outcome}`));
  await until("both pulls", () => runtime.pulls.length === 2);
  for (const image of images) runtime.images.add(`sha256:${image}`);
  await until("the first outcome", () => {
    clock.advance(2000);
    return outcomes.length > 0;
  });
  expect(await start(images[1]!)).toEqual(["there", []]);
  expect(outcomes).toEqual([`${images[1]} there`]);
});

test("every pod may use public and preloaded images", async () => {
  expect(await start("reg.test/public:1")).toEqual(["there", ["reg.test/public:1 -"]]);
  expect(await start("reg.test/public:1", [secret("b", "wrong")], "Never")).toEqual(["there", []]);
  runtime.images.add("sha256:reg.test/private:imported");
  expect(await start("reg.test/private:imported")).toEqual(["there", []]);
});

test.each(["loaded", "in-containerd"])(
  "a built image (%s) stays usable under its name after a pod has pulled it under another",
  async (kind) => {
    const built = `docker.io/library/${kind}:1`;
    const pushed = "reg.test/private:1";
    runtime.images.add(`sha256:${built}`);
    runtime.aliases.set(built, built).set(pushed, built);
    expect(await start(pushed, [secret("a", "right")], "Always")).toEqual([
      "there",
      [`${pushed} right`],
    ]);
    expect(await start(built, [], "Never")).toEqual(["there", []]);
  },
);

test("a private image stays private under a second name whose pull was interrupted", async () => {
  const image = "reg.test/private:1";
  const mirrored = "reg.test/mirror/private:1";
  await start(image, [secret("a", "right")]);
  runtime.aliases.set(image, image).set(mirrored, image);
  new PullRecords(root).recordPullIntent(mirrored);
  for (const name of [image, mirrored, mirrored])
    expect(await start(name, [], "Never")).toEqual(["ErrImageNeverPull", []]);
});

test("a private image stays private under a name that is none of its tags", async () => {
  const image = "reg.test/private:1";
  const other = `reg.test/other/private@sha256:${"0".repeat(64)}`;
  await start(image, [secret("a", "right")]);
  runtime.aliases.set(image, image).set(other, image);
  expect(await start(other, [], "Never")).toEqual(["ErrImageNeverPull", []]);
});

test("a pull is remembered after a restart, even if its record is corrupt or missing", async () => {
  const image = "reg.test/private:1";
  await start(image, [secret("a", "right")]);
  const [file] = readdirSync(join(root, "pulled"));
  expect(JSON.parse(readFileSync(join(root, "pulled", file!), "utf8"))).toMatchObject({
    kind: "ImagePulledRecord",
    imageRef: `sha256:${image}`,
    credentialMapping: {
      "reg.test/private": { kubernetesSecrets: [{ uid: "a", namespace: "default", name: "a" }] },
    },
  });
  manager = new ImageManager(runtime.cri, new PullRecords(root));
  expect((await start(image, [secret("a", "right")]))[1]).toEqual([]);
  writeFileSync(join(root, "pulled", file!), "{");
  expect((await start(image))[0]).toBe("ErrImagePull");

  // The kubelet crashed between the pull and the record.
  new PullRecords(root).recordPullIntent("reg.test/private:2");
  runtime.images.add("sha256:reg.test/private:2");
  for (const policy of ["Always", "IfNotPresent"] as const)
    expect((await start("reg.test/private:2", [], policy))[0]).toBe("ErrImagePull");
  expect((await start("reg.test/private:2", [secret("a", "right")]))[0]).toBe("there");
});

test("every pod may use an image that was pulled with the node's credentials", async () => {
  const image = "reg.test/private:1";
  manager = new ImageManager(runtime.cri, new PullRecords(root), {
    credentialsFor: async () => [{ auth: authOf({ password: "right" }) }],
  });
  expect(await start(image, [secret("a", "wrong")])).toEqual([
    "there",
    [`${image} wrong`, `${image} right`],
  ]);
  expect(await start(image)).toEqual(["there", []]);
});

test("records are deleted with their images", async () => {
  await start("reg.test/public:1");
  await start("reg.test/public:2");
  runtime.images.delete("sha256:reg.test/public:1");
  const collector = new ImageCollector(runtime.cri, manager, withDefaults(kubeletOptions, {}), {
    info: () => {},
    warn: () => {},
  } as never);
  await collector.collect(Date.now() + 1000);
  expect(readdirSync(join(root, "pulled")).length).toBe(1);
});

test("nothing is pulled if the pull intent cannot be written", async () => {
  writeFileSync(root, "");
  expect(await start("reg.test/private:1")).toEqual(["ErrImagePull", []]);
  rmSync(root);
  expect(await start("reg.test/public:1")).toEqual(["there", ["reg.test/public:1 -"]]);
});

test.each([
  ["NeverVerify", "there there there"],
  ["NeverVerifyPreloadedImages", "there there ErrImagePull"],
  ["NeverVerifyAllowlistedImages", "there ErrImagePull ErrImagePull"],
  ["AlwaysVerify", "ErrImagePull ErrImagePull ErrImagePull"],
])(
  "the policy %s decides who may use a listed, a preloaded and a pulled image",
  async (policy, expected) => {
    const settings = {
      imagePullCredentialsVerificationPolicy: policy,
      preloadedImagesVerificationAllowlist: ["reg.test/listed/*"],
    };
    manager = new ImageManager(runtime.cri, new PullRecords(root, settings));
    const images = ["listed", "loaded", "pulled"].map((name) => `reg.test/${name}/private:1`);
    for (const image of images.slice(0, 2)) runtime.images.add(`sha256:${image}`);
    await start(images[2]!, [secret("a", "right")]);
    expect(
      (await Promise.all(images.map(async (image) => (await start(image))[0]))).join(" "),
    ).toBe(expected);
  },
);

test("an unused image is removed at its maximum age, however empty the disk is", async () => {
  runtime.images.add("sha256:old");
  const collector = new ImageCollector(
    runtime.cri,
    manager,
    withDefaults(kubeletOptions, { imageMaximumGCAge: 1000 }),
    {
      info() {},
    } as never,
  );
  for (const [now, left] of [
    [0, 1],
    [1000, 1],
    [1001, 0],
  ] as const) {
    await collector.collect(now);
    expect(runtime.images.size).toBe(left);
  }
});

test("a pull that fills the disk deletes the images that no pod needs and no user has added", async () => {
  runtime.capacity = 3;
  runtime.images.add("sha256:reg.test/loaded:1");
  const calls: string[] = [];
  const settings = {
    ...withDefaults(kubeletOptions, {}),
    activePods: () => [waiting],
    clearLayerCache: async () => void calls.push(`cache, with ${runtime.images.size} images`),
  };
  const collector = new ImageCollector(runtime.cri, manager, settings, { info() {} } as never);
  const waiting = { metadata: {}, spec: { containers: [{ name: "a", image: "reg.test/app:1" }] } };
  manager.makeRoom = (isFull) => collector.makeRoom(isFull);
  for (const tag of [1, 2, 3, 4]) expect((await start(`reg.test/app:${tag}`))[0]).toBe("there");
  expect([...runtime.images]).toEqual(
    ["loaded:1", "app:1", "app:4"].map((name) => `sha256:reg.test/${name}`),
  );
  await collector.removeUnused();
  expect([calls, [...runtime.images]]).toEqual([
    ["cache, with 3 images"],
    ["sha256:reg.test/loaded:1", "sha256:reg.test/app:1"],
  ]);
});

test.each(["team/private", "docker.io/team/private"])(
  "the allowlist entry %s matches an image of that name (kubernetes#137629)",
  async (name) => {
    const settings = {
      imagePullCredentialsVerificationPolicy: "NeverVerifyAllowlistedImages",
      preloadedImagesVerificationAllowlist: [name],
    };
    manager = new ImageManager(runtime.cri, new PullRecords(root, settings));
    runtime.images.add(`sha256:${name}:1`).add("sha256:docker.io/team/private:1");
    expect((await start(`${name}:1`))[0]).toBe("there");
  },
);

test("a collection spares image volumes, passes over a busy image, and reports its failures", async () => {
  for (const name of ["busy", "volume", "unused"]) runtime.images.add(`sha256:reg.test/${name}:1`);
  const { removeImage } = runtime.cri.image;
  Object.assign(runtime.cri.image, {
    imageFsInfo: async () => ({ imageFilesystems: [{ fsId: { mountpoint: dir } }] }),
    removeImage: (request: { image: { image: string } }) =>
      request.image.image.includes("busy")
        ? Promise.reject(new Error("busy"))
        : removeImage(request),
  });
  const volumes = [{ name: "v", image: { reference: "reg.test/volume:1" } }];
  const events: string[] = [];
  const settings = {
    imageGCHighThresholdPercent: 1,
    imageGCLowThresholdPercent: 0,
    imageMinimumGCAge: 0,
    imageMaximumGCAge: 0,
    activePods: () => [{ metadata: {}, spec: { containers: [], volumes } }],
    warn: (reason: string) => void events.push(reason),
  };
  const clock = new SimulatedClock();
  const log = { info() {}, warn() {} } as never;
  const collector = new ImageCollector(runtime.cri, manager, settings, log, clock);
  await expect(collector.collect()).rejects.toThrow("with errors in image deletion: busy");
  expect([...runtime.images]).toEqual(["sha256:reg.test/busy:1", "sha256:reg.test/volume:1"]);
  runtime.images.delete("sha256:reg.test/busy:1");
  // kubernetes#132578
  await expect(collector.collect()).rejects.toThrow(/filesystem \(\d+% of [\d.]+ \w+ used\)/);
  events.length = 0;
  collector.start();
  await until("an Event", () => {
    clock.advance(300_000);
    return events.includes("ImageGCFailed");
  });
  collector.stop();
  expect(events.slice(0, 3)).toEqual([
    "FreeDiskSpaceFailed",
    "FreeDiskSpaceFailed",
    "ImageGCFailed",
  ]);
});

test.each<[number, number[], number, string]>([
  [85, [16], 0, "done"],
  [85, [15], 5, "done"],
  [85, [50, 13, 15], 7, "done"],
  [85, [15, 13], 7, "done"],
  [100, [0], 0, "done"],
  [
    85,
    [15, 9],
    10,
    "(91% of 100 B used). Failed to free sufficient space by deleting unused images (freed 10 bytes)",
  ],
])(
  "with a threshold of %d%% and disks that have %j%% free, %d images go to reach 80%%",
  async (imageGCHighThresholdPercent, free, deleted, expected) => {
    using _ = spyOn(machine, "fileSystemCapacity").mockImplementation((path) => ({
      total: 100,
      available: Number(path),
      inodes: 0,
      inodesFree: 0,
    }));
    const imageFilesystems = [{}, ...free.map((each) => ({ fsId: { mountpoint: String(each) } }))];
    Object.assign(runtime.cri.image, { imageFsInfo: async () => ({ imageFilesystems }) });
    const settings = withDefaults(kubeletOptions, {
      imageGCHighThresholdPercent,
      imageMinimumGCAge: 0,
    });
    const collector = new ImageCollector(runtime.cri, manager, settings, { info() {} } as never);
    const fill = (): void => {
      for (let i = 0; i < 10; i++) runtime.images.add(`sha256:${i}`);
    };
    fill();
    const outcome = await collector.collect().then(() => "done", String);
    expect(outcome).toContain(expected);
    expect(runtime.images.size).toBe(10 - deleted);
    fill();
    expect([await collector.makeRoom(false), runtime.images.size]).toEqual([
      deleted > 0,
      10 - deleted,
    ]);
  },
);
