// Converts flags and a ClusterSpec file to setting values, and maps errors about fields back to
// flags and lines.

import { resolve } from "node:path";
import { UsageError } from "../../../api/options/usage-error.ts";
import { decodeRequest } from "../../../cluster/lifecycle/launch-options.ts";
import { fieldPlaceholder, type SpecValues, settingRows } from "../../../cluster/model/spec.ts";
import { absolutePath } from "../../../cluster/model/stored-path.ts";
import { flagOf } from "../../../cluster/spec/changes.ts";
import { mapSpecPaths } from "../../../cluster/spec/files.ts";
import {
  editEntries,
  editedLists,
  isEditedKey,
  type ListEdits,
} from "../../../cluster/spec/lists.ts";
import { SpecError } from "../../../components/model/spec-error.ts";
import type { FlagSource } from "../../model/flag-file.ts";

export const renderWithFlagNames = (error: SpecError): string =>
  error.render(
    (field) =>
      settingRows.flatMap(([key, row]) =>
        row.field !== field ? [] : row.placeholder === "JSON" ? field : `--${flagOf(key)}`,
      )[0],
  );

/** The settings whose flags were given, with absolute paths. Lists are still edits. */
export async function readSettingFlags(
  { values, given }: FlagSource,
  cwd = ".",
): Promise<{ values: SpecValues; edits: ListEdits }> {
  const entries = settingRows.flatMap(([key]) =>
    given.has(flagOf(key)) ? [[key, values[flagOf(key)]] as const] : [],
  );
  const select = (isEdit: boolean) =>
    mapSpecPaths(
      Object.fromEntries(entries.filter(([key]) => isEditedKey(key) === isEdit)),
      (path) => absolutePath(cwd, path),
    );
  return { values: await select(false), edits: await select(true) };
}

/**
 * Replaces the requested name with the resolved one, because --name can also be an ID, and
 * KUBUN_CLUSTER can supply a name.
 */
export const withName = (
  { name: _, ...request }: SpecValues,
  name: string | undefined,
): SpecValues => (name ? { ...request, name } : request);

/**
 * Runs `work` with the settings from --config, overridden by flags. An error about a field of the
 * file is given its line number.
 *
 * @param work gets the request as it is for a new cluster, and the edits for the lists of an
 *   existing one
 */
export async function withSpecValues<T>(
  flagSource: FlagSource,
  work: (request: SpecValues, listEdits: ListEdits) => Promise<T>,
  cwd = ".",
): Promise<T> {
  const { config, request } = flagSource.values as { config?: string; request?: string };
  const { values: given, edits } = await readSettingFlags(flagSource, cwd);
  const flags = { ...(request && decodeRequest(request)), ...given, ...editedLists({}, edits) };
  if (!config) return work(flags, edits);
  const { values, sourceLocations } = await (await import("./spec-file.ts")).readSpecFile(
    cwd === "." ? config : resolve(cwd, config),
    flags,
    flagSource.values["dry-run"] === true,
  );
  try {
    const ofSaved = Object.fromEntries(editEntries(edits).filter(([key]) => !(key in values)));
    const lists = editedLists(values, edits);
    return await work({ featureGates: {}, ...values, ...flags, ...lists }, ofSaved);
  } catch (error) {
    if (!(error instanceof SpecError)) throw error;
    const key = sourceLocations
      .keys()
      .find((key) => !(key in flags) && error.template.startsWith(fieldPlaceholder(key)));
    throw key
      ? new UsageError(`${sourceLocations.get(key)}: ${error.message.replace(/^[\w.]+:? ?/, "")}`)
      : error;
  }
}
