// Collects what the user has told a component, wherever they have written it.
import { type PartName, parts, type UserFlags } from "../../cluster/local/parts.ts";
import type { Request } from "../../cluster/local/select.ts";
import type { AnyCommand, ParsedFlags } from "./flags.ts";

function flagsInEnvironment(prefix: string | undefined): [string, string][] {
  return Object.entries(process.env).flatMap(([name, value]) =>
    prefix && value && name.startsWith(prefix)
      ? [[name.slice(prefix.length).toLowerCase().replaceAll("_", "-"), value]]
      : [],
  );
}

async function lacksDefaultProfile(file: string | undefined): Promise<boolean> {
  if (!file) return false;
  const { parseConfig } = await import("../../components/model/component-config.ts");
  const { schedulerConfig } = await import("../../components/scheduler/upstream.ts");
  const { profiles } = await parseConfig(file, schedulerConfig);
  if (!Array.isArray(profiles) || profiles.length === 0) return false;
  return profiles.every(
    (each) => (each?.schedulerName ?? "default-scheduler") !== "default-scheduler",
  );
}

export async function localRequest(
  part: PartName,
  hasShortName: boolean,
  command: AnyCommand,
  parsed: ParsedFlags,
): Promise<Request> {
  const flags: UserFlags = new Map([
    ...((await command.flagsInConfig?.(parsed)) ?? []),
    ...flagsInEnvironment(parts[part].variablePrefix),
    ...Array.from(parsed.given, (name): [string, string] => [name, String(parsed.values[name])]),
  ]);
  const isExtraScheduler = part === "scheduler" && (await lacksDefaultProfile(flags.get("config")));
  return { part, flags, hasShortName, isExtraScheduler };
}
