// Images that share layers in every way that matters, and the registries and archives that have
// them.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { digestOf } from "../../../api/rules/image-manifest.ts";
import { dockerArchive, type Entry, ociParts, tarOf } from "../../../runtime/testing/archives.ts";
import { MockRegistry } from "../../../runtime/testing/registry.ts";

export const PASSWORD = "right";
/** Files per layer: enough for a kill or a deletion to come in the middle. */
const FILES = 40;

const filesOf = (dir: string): Entry[] => [
  { name: `${dir}/` },
  ...Array.from({ length: FILES }, (_, i) => ({
    name: `${dir}/${i}`,
    content: `${dir} ${i}\n`.repeat(100),
  })),
];

export const layerEntries = {
  base: [...filesOf("base"), { name: "tmp/", mode: 0o1777 }, { name: "old", content: "old" }],
  otherBase: [...filesOf("other"), { name: "tmp/", mode: 0o700 }, { name: "old", content: "old" }],
  app: filesOf("app"),
  // What this layer unpacks to depends on the layers below it.
  patch: [
    ...filesOf("patch"),
    { name: "tmp/file", content: "new" },
    { name: ".wh.old", content: "" },
  ],
  secret: filesOf("secret"),
  built: filesOf("built"),
} satisfies Record<string, Entry[]>;

export type LayerName = keyof typeof layerEntries;

export interface TestImage {
  name: string;
  layers: LayerName[];
  /** A "forged" image names a layer that its repository does not have. */
  kind: "public" | "private" | "loaded" | "forged";
  archive?: string;
}

/**
 * What a container sees: the content of each file, the mode of each directory, and undefined for
 * what is deleted.
 */
export function expectedFiles({ layers }: TestImage): Record<string, string | number | undefined> {
  const entries = layers.flatMap((layer): Entry[] => layerEntries[layer]);
  return Object.fromEntries(
    entries.map(({ name, content, mode = 0o755 }) =>
      name.startsWith(".wh.")
        ? [`/${name.slice(4)}`, undefined]
        : [`/${name.replace(/\/$/, "")}`, content?.toString() ?? mode],
    ),
  );
}

export class TestImages implements Disposable {
  readonly all: TestImage[] = [];
  readonly #registry = new MockRegistry();
  /** Says that it has every blob. */
  readonly #liar = new MockRegistry();
  readonly #layerOfBlob = new Map<string, LayerName>();

  /** @param dir gets the archives */
  static async create(dir: string): Promise<TestImages> {
    const images = new TestImages();
    const tars = new Map<string, Buffer>();
    for (const [name, entries] of Object.entries(layerEntries))
      tars.set(name, await tarOf(entries));
    const push = (
      registry: MockRegistry,
      repository: string,
      kind: TestImage["kind"],
      layers: LayerName[],
    ): void => {
      const parts = ociParts(
        layers.map((layer) => tars.get(layer)!),
        { Cmd: [String(images.all.length)] },
      );
      const tag = `v${images.all.length}`;
      registry.put(parts.manifest, tag);
      for (const blob of [
        parts.config,
        ...parts.layers.slice(0, kind === "forged" ? -1 : undefined),
      ])
        registry.put(blob);
      for (const [i, blob] of parts.layers.entries())
        images.#layerOfBlob.set(digestOf(blob), layers[i]!);
      images.all.push({ name: `${registry.host}/${repository}:${tag}`, layers, kind });
    };
    push(images.#registry, "one", "public", ["base", "app"]);
    push(images.#registry, "two", "public", ["base", "patch", "app"]);
    push(images.#registry, "two", "public", ["otherBase", "patch"]);
    push(images.#registry, "private", "private", ["base", "secret"]);
    push(images.#registry, "one", "forged", ["secret"]);
    push(images.#liar, "private", "forged", ["secret"]);
    push(images.#liar, "built", "forged", ["built"]);
    const loaded: TestImage = {
      name: "test.invalid/built:1",
      layers: ["base", "built"],
      kind: "loaded",
      archive: join(dir, "built.tar"),
    };
    writeFileSync(
      loaded.archive!,
      await dockerArchive(loaded.name, [tars.get("base")!, tars.get("built")!]),
    );
    images.all.push(loaded);
    return images;
  }

  private constructor() {
    this.#registry.intercept = ({ url, headers, name }) => {
      if (!url.pathname.startsWith("/v2/private/"))
        return this.#layerOfBlob.get(name) === "secret"
          ? new Response(null, { status: 404 })
          : undefined;
      const isLoggedIn = headers.get("authorization") === `Basic ${btoa(`me:${PASSWORD}`)}`;
      return isLoggedIn
        ? undefined
        : new Response(null, {
            status: 401,
            headers: { "www-authenticate": 'Basic realm="test"' },
          });
    };
    this.#liar.intercept = ({ method, kind }) =>
      method === "HEAD" && kind === "blobs" ? new Response() : undefined;
  }

  /** The layers that the registry was asked for since the last call, once for each request. */
  takeDownloads(): LayerName[] {
    return this.#registry.requests
      .splice(0)
      .flatMap(({ method, name }) => (method === "GET" && this.#layerOfBlob.get(name)) || []);
  }

  [Symbol.dispose](): void {
    this.#registry[Symbol.dispose]();
    this.#liar[Symbol.dispose]();
  }
}
