// Which test files the runner's flags ask for, and what to tell the user about the rest.
import type { Flags } from "./flags.ts";
import type { TestFile } from "./plan.ts";
import { affectedFiles, branchPoint, filesOfShard } from "./selection.ts";
import { type Tier, tiers } from "./tiers.ts";

/** The test of the README's example, which runs every system on a real node. */
const EXAMPLE = "test/e2e/install/hello.test.ts";

export interface Choice {
  files: TestFile[];
  /** Sentences on what was left out. */
  notes: string[];
}

function countByTier(files: readonly TestFile[]): string {
  const groups = Object.groupBy(files, ({ tier }) => tier);
  return tiers.flatMap((tier) => (groups[tier] ? `${groups[tier].length} ${tier}` : [])).join(", ");
}

function chooseAffected(
  root: string,
  all: readonly TestFile[],
  since: string,
  isRoot: boolean,
): Choice {
  const affected = affectedFiles(root, all, since);
  const isWorthRunning = ({ tier, cost }: TestFile): boolean =>
    tier === "unit" || tier === "system" || cost === "long";
  const wanted = all.filter(
    (file) => file.path === EXAMPLE || (isWorthRunning(file) && affected.includes(file)),
  );
  const files = wanted.filter(({ tier }) => isRoot || tier === "unit");
  const others = all.filter((file) => !wanted.includes(file) && file.tier !== "machine");
  const notes = [`These are the files that import or read what changed since ${since}.`];
  if (files.length < wanted.length) {
    const needingRoot = countByTier(wanted.filter((file) => !files.includes(file)));
    notes.push(
      `Left out, because they need root: ${needingRoot} files.`,
      '  Run: sudo env "PATH=$PATH" npm run test:changed',
    );
  }
  if (others.length > 0)
    notes.push(
      `Left out: ${countByTier(others)} files. Some can see the change through the executable.`,
      '  Run: sudo env "PATH=$PATH" .ci/run',
    );
  for (const { path } of others.filter((file) => affected.includes(file)))
    notes.push(`  Affected, but slow: ${path}`);
  return { files, notes };
}

function chooseCosts(
  matching: readonly TestFile[],
  costs: readonly string[],
  flags: Flags,
): Choice {
  const wanted = flags.tier ?? tiers.filter((tier) => tier !== "machine");
  const files = matching.filter(({ tier, cost }) => wanted.includes(tier) && costs.includes(cost));
  return { files, notes: [] };
}

function chooseTiers(matching: readonly TestFile[], flags: Flags): Choice {
  if (flags.cost) return chooseCosts(matching, flags.cost, flags);
  const asksForMore =
    flags.paths.length > 0 || flags.tier || flags.all || flags.watch || flags.coverage;
  if (!asksForMore) return chooseCosts(matching, ["quick"], flags);
  const firstTier = tiers.find((tier) => matching.some((file) => file.tier === tier));
  const wanted = (flags.tier ?? (flags.all ? tiers : [firstTier])) as readonly Tier[];
  const files = matching.filter(({ tier }) => wanted.includes(tier));
  const others = matching.filter(({ tier }) => !wanted.includes(tier));
  if (flags.paths.length === 0 || others.length === 0) return { files, notes: [] };
  const tierFlags = new Set(others.map(({ tier }) => `--tier ${tier}`));
  const note = `${others.length} more matching files are in other tiers: ${[...tierFlags].join(" ")}`;
  return { files, notes: [note] };
}

function withoutLinuxFiles({ files, notes }: Choice): Choice {
  const portable = files.filter(({ declared }) => !declared.needs.includes("linux"));
  const count = files.length - portable.length;
  const note = `Left out, because they need Linux: ${count} files.`;
  return { files: portable, notes: count > 0 ? [...notes, note] : notes };
}

export function chooseFiles(
  root: string,
  all: readonly TestFile[],
  flags: Flags,
  isRoot: boolean,
  platform: NodeJS.Platform = process.platform,
): Choice {
  const parts = flags.paths.map((path) => path.replace(/^\.\//, ""));
  const matching = all.filter(
    ({ path }) => parts.length === 0 || parts.some((part) => path.includes(part)),
  );
  const wanted = flags.changed
    ? chooseAffected(root, matching, flags.since ?? branchPoint(root), isRoot)
    : chooseTiers(matching, flags);
  const { files, notes } = platform === "linux" ? wanted : withoutLinuxFiles(wanted);
  return { files: flags.shard ? filesOfShard(root, files, flags.shard) : files, notes };
}
