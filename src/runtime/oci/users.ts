// Builds the user namespace fields of an OCI spec (runtime-spec, config-linux.md, "User namespace
// mappings").
import type { OciIdMapping, OciNamespace } from "./types.ts";

interface UserSpec {
  namespaces: OciNamespace[];
  mappings: { uidMappings?: OciIdMapping[]; gidMappings?: OciIdMapping[] };
}

/** The OCI runtime requires the mappings even when it joins an existing namespace. */
export function userSpec(
  path: string | undefined,
  range: { hostId: number; length: number } | undefined,
): UserSpec {
  if (path === undefined || range === undefined) return { namespaces: [], mappings: {} };
  const mapping = [{ containerID: 0, hostID: range.hostId, size: range.length }];
  return {
    namespaces: [{ type: "user", path }],
    mappings: { uidMappings: mapping, gidMappings: mapping },
  };
}
