// calicoctl.cfg.
import { parseDocument } from "../../api/config/documents.ts";
import { validateShape } from "../../api/config/shape.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { type DatastoreSettings, fileOnlyFields, variables } from "./settings.ts";

const spec = Object.fromEntries(
  [...Object.keys(variables), ...fileOnlyFields].map((field) => [field, "string" as const]),
);

/** Reads a CalicoAPIConfig. Throws an Error that names the file. */
export function readCalicoApiConfig(file: string): DatastoreSettings {
  try {
    const config = validateShape<{ kind?: string; spec?: DatastoreSettings } | null>(
      parseDocument(readTextFile(file)),
      { apiVersion: "string", kind: "string", metadata: { "*": "string" }, spec },
      "reject",
    );
    if (config?.kind !== "CalicoAPIConfig") throw new Error("kind must be CalicoAPIConfig");
    return config.spec ?? {};
  } catch (error) {
    throw new Error(`${file}: ${(error as Error).message}`, { cause: error });
  }
}
