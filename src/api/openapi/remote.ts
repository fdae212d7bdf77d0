// Selects an aggregated API server's part of /openapi/v2.
import { hexDigest } from "../../platform/hash.ts";
import type { RemoteSwagger } from "../discovery/remote-discovery.ts";
import { isObject } from "../equal.ts";
import { encodeV2 } from "./v2-protobuf.ts";

const PARAMETER_PREFIX = "#/parameters/";

type Members = Record<string, Record<string, unknown>>;

const membersOf = (value: unknown): Members =>
  Object.fromEntries(
    Object.entries(isObject(value) ? value : {}).filter(([, member]) => isObject(member)),
  ) as Members;

/**
 * Keeps the paths below `prefix`, so that one server cannot describe another's resources.
 * @throws if the text is no document that can be served in both JSON and protobuf
 */
export function remoteSwaggerOf(text: string, prefix: string): RemoteSwagger {
  const document = JSON.parse(text);
  const parameters = membersOf(document.parameters);
  const own = Object.entries(membersOf(document.paths)).filter(([path]) => path.startsWith(prefix));
  // The merged document has no shared parameters, whose names could collide.
  const inlined = JSON.stringify(Object.fromEntries(own), (_, value) =>
    typeof value?.$ref === "string" && value.$ref.startsWith(PARAMETER_PREFIX)
      ? parameters[value.$ref.slice(PARAMETER_PREFIX.length)]
      : value,
  );
  const part = { paths: JSON.parse(inlined), definitions: membersOf(document.definitions) };
  // A part that cannot be encoded must fail here, and not the whole document later.
  encodeV2(part);
  return { ...part, hash: hexDigest("sha256", JSON.stringify(part)) };
}
