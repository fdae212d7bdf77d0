// Checks that the third-party notices cover every package that is bundled, and every directory of
// proto/.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { entries } from "../../src/cmd/executable/compile.ts";
import { apiOrigins, packageNotices } from "../../src/cmd/executable/notices.ts";

const root = join(import.meta.dirname, "../..");

/** What the web builds and the playground contain besides the executable's modules. */
const WEB_ENTRIES =
  "src/{**/*.web.ts,library/{web,view}.ts,playground/{page/main.tsx,worker/main.ts,service-worker.ts}}";

async function bundledPackages(): Promise<Set<string>> {
  const isWebEntry = (file: string): boolean => new Bun.Glob(WEB_ENTRIES).match(file);
  const webEntries = [...new Bun.Glob("src/**/*.{ts,tsx}").scanSync(root)].filter(isWebEntry);
  const { metafile } = await Bun.build({
    entrypoints: [...entries, ...webEntries].map((file) => join(root, file)),
    target: "bun",
    splitting: true,
    external: ["cbor-extract"],
    metafile: true,
  });
  return new Set(
    Object.keys(metafile!.inputs).flatMap(
      (path) => /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? [],
    ),
  );
}

const bundled = await bundledPackages();
const covered = new Set(packageNotices(root).flatMap(({ name, text }) => (text ? name : [])));
const credited = new Set(["kubun", ...Object.values(apiOrigins).flat()]);
const problems = [
  ...[...bundled.difference(covered)].map(
    (name) => `${name} is bundled, and the notices have no license text for it`,
  ),
  ...[...new Set(readdirSync(join(root, "proto"))).difference(credited)].map(
    (name) => `the notices name no origin of proto/${name}`,
  ),
];
for (const problem of problems) console.error(`${problem}: see src/cmd/executable/notices.ts`);
if (problems.length > 0) process.exit(1);
console.log(`the notices cover all ${bundled.size} bundled packages`);
