// Generates the licenses and notices of all that kubun's executable and bundles contain, from the
// installed packages.
import { existsSync, readdirSync, readFileSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { readJson, readText } from "../../platform/files.ts";

export const NOTICES_FILE = "THIRD-PARTY-NOTICES.txt";

interface Manifest {
  version?: string;
  license?: string;
  dependencies?: Record<string, string>;
}

export interface PackageNotice {
  name: string;
  /** Such as "hono 4.13.19: MIT". */
  title: string;
  /** Empty if the package has no license file. */
  text: string;
}

/** For packages without a license file: the sources whose first comments hold their notices. */
const headerFiles: Readonly<Record<string, readonly string[]>> = {
  "@bufbuild/protobuf": ["dist/esm/index.js", "dist/esm/wire/varint.js"],
};

/** Who defined the APIs in each directory of proto/. All of them use the Apache License 2.0. */
export const apiOrigins: Readonly<Record<string, readonly string[]>> = {
  "The Kubernetes Authors, https://github.com/kubernetes": [
    "k8s",
    "cri",
    "externaljwt",
    "kms",
    "kubelet",
  ],
  "The etcd Authors, https://github.com/etcd-io/etcd": ["etcd"],
  "The containerd Authors, https://github.com/containerd/containerd": ["containerd"],
  "The Container Storage Interface's authors, https://github.com/container-storage-interface/spec":
    ["csi"],
  "The gRPC Authors, https://github.com/grpc/grpc-proto": ["grpc"],
  "Google LLC, https://github.com/google/gnostic": ["openapi"],
  "The Prometheus Authors, https://github.com/prometheus/client_model": ["prometheus"],
};

const apiNotice =
  (): string => `kubun restates the names, fields and numbers of these projects' APIs, which are under the Apache License 2.0 above.

${Object.entries(apiOrigins)
  .map(
    ([owner, directories]) =>
      `Copyright ${owner}\n  ${directories.map((name) => `proto/${name}`).join(", ")}`,
  )
  .join("\n")}
Copyright The Kubernetes Authors, https://github.com/kubernetes-sigs/gateway-api
  src/gateway/crds
Copyright Tigera, Inc., https://github.com/projectcalico/calico
  src/calico/resources`;

const bunNotice = (
  version: string,
): string => `The executable, and so each image, contains Bun, which is under the MIT license.

Bun statically links JavaScriptCore and other parts of WebKit (GNU LGPL 2) and TinyCC (GNU LGPL 2.1). It also contains
BoringSSL, ICU, zstd, Brotli and other libraries under permissive licenses.

  Bun's source     https://github.com/oven-sh/bun/tree/bun-v${version}
  Its libraries    https://github.com/oven-sh/bun/blob/bun-v${version}/LICENSE.md
  WebKit's source  https://github.com/oven-sh/WebKit

Both versions of the LGPL follow. You may modify the LGPL's parts and relink kubun with them. Build Bun as its
LICENSE.md describes, and run kubun's scripts/build.ts with that Bun.
'kubun version' names the commit of kubun's source.`;

const ASSEMBLYSCRIPT_NOTICE = `The WebAssembly kernels contain parts of AssemblyScript's standard library, which is under the Apache License 2.0 above.
Its authors are listed at https://github.com/AssemblyScript/assemblyscript/blob/main/NOTICE`;

const manifestOf = (dir: string): Manifest => readJson<Manifest>(join(dir, "package.json")) ?? {};

/**
 * Finds a package as Node.js does. `require.resolve` cannot, because `exports` may hide
 * package.json.
 */
function findPackage(name: string, from: string): string | undefined {
  const dir = join(from, "node_modules", name);
  if (existsSync(dir)) return realpathSync(dir);
  return dirname(from) === from ? undefined : findPackage(name, dirname(from));
}

const headerOf = (source = ""): string => /^(\/\/.*\n)*/.exec(source)![0].replace(/^\/\/ ?/gm, "");

function licenseTextOf(name: string, dir: string): string {
  const files = readdirSync(dir).filter((file) =>
    /^(licen[cs]e|copying|notice)(\.md|\.txt)?$/i.test(file),
  );
  const texts = files.toSorted().map((file) => readText(join(dir, file)));
  const headers = (headerFiles[name] ?? []).map((file) => headerOf(readText(join(dir, file))));
  return [...texts, ...headers].join("\n").replaceAll("\r", "").trim();
}

/**
 * The notices of a package's dependencies and of theirs, by name, without Bun. Optional
 * dependencies are not bundled.
 */
export function packageNotices(root: string): PackageNotice[] {
  const notices = new Map<string, PackageNotice>();
  const addDependenciesOf = (parent: string): void => {
    for (const name of Object.keys(manifestOf(parent).dependencies ?? {})) {
      const dir = findPackage(name, parent);
      if (name === "bun" || dir === undefined || notices.has(dir)) continue;
      const { version, license } = manifestOf(dir);
      notices.set(dir, {
        name,
        title: `${name} ${version}: ${license}`,
        text: licenseTextOf(name, dir),
      });
      addDependenciesOf(dir);
    }
  };
  addDependenciesOf(realpathSync(root));
  // Not by locale, which would make the executable depend on the environment.
  return [...notices.values()].sort((a, b) => (a.title < b.title ? -1 : 1));
}

/** @param root the package's directory */
export function noticesOf(root: string): string {
  const bun = manifestOf(root).dependencies?.bun ?? "";
  const byText = Map.groupBy(packageNotices(root), ({ text }) => text);
  const licenseText = (name: string): string =>
    readFileSync(join(root, `src/cmd/executable/licenses/${name}.txt`), "utf8").trimEnd();
  const sections = [
    ["kubun: Apache-2.0", readText(join(root, "LICENSE"))?.trimEnd() ?? ""],
    [`Bun ${bun}`, bunNotice(bun)],
    ["WebKit: LGPL-2.0", licenseText("LGPL-2.0")],
    ["TinyCC: LGPL-2.1", licenseText("LGPL-2.1")],
    ["API definitions", apiNotice()],
    ["AssemblyScript", ASSEMBLYSCRIPT_NOTICE],
    ...[...byText].map(([text, packages]) => [packages.map(({ title }) => title).join("\n"), text]),
  ];
  const rule = "=".repeat(80);
  return sections.map(([title, text]) => `${rule}\n${title}\n${rule}\n\n${text}\n`).join("\n");
}
