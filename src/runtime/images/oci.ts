// Parses and verifies OCI manifests and image configs (opencontainers/image-spec).
import { isObject } from "../../api/equal.ts";
import {
  type Descriptor,
  digestOf,
  type Index,
  type Manifest,
  MediaType,
} from "../../api/rules/image-manifest.ts";
import { DigestMismatch } from "./errors.ts";

export interface ImageConfig {
  architecture: string;
  variant?: string;
  os: string;
  author?: string;
  created?: string;
  config?: ProcessDefaults;
  rootfs: { type: "layers"; diff_ids: string[] };
  history?: { created?: string; created_by?: string; empty_layer?: boolean }[];
}

/** The default process settings for containers of the image. */
export interface ProcessDefaults {
  User?: string;
  ExposedPorts?: Record<string, object>;
  Env?: string[];
  Entrypoint?: string[] | null;
  Cmd?: string[] | null;
  Volumes?: Record<string, object> | null;
  WorkingDir?: string;
  Labels?: Record<string, string> | null;
  StopSignal?: string;
  /** The shell for shell-form commands. A Docker extension. */
  Shell?: string[];
  /** The ONBUILD instructions, which run when this image is used as a base. A Docker extension. */
  OnBuild?: string[] | null;
}

/** This machine's CPU architecture as a GOARCH value, such as "amd64". */
export const architecture: string = process.arch === "x64" ? "amd64" : process.arch;

/**
 * The size limits of a manifest or index (as in containerd), and of a config, in bytes. They apply
 * to pulls and imports.
 */
export const MAX_MANIFEST = 4 * 1048 * 1048;
export const MAX_CONFIG = 16 << 20;
/** The maximum nesting depth of indexes. */
export const MAX_INDEX_DEPTH = 8;
/** The maximum number of layers that overlayfs can mount. */
const MAX_LAYERS = 500;

type Unknown<T> = { readonly [K in keyof T]?: unknown };

const isDescriptor = (value: unknown): value is Descriptor =>
  isObject(value) && typeof (value as Unknown<Descriptor>).digest === "string";
const areDescriptors = (value: unknown): value is Descriptor[] =>
  Array.isArray(value) && value.every(isDescriptor);
export const areStrings = (value: unknown): value is string[] =>
  Array.isArray(value) && value.every((v) => typeof v === "string");

export const isIndex = (value: unknown): value is Index =>
  isObject(value) && areDescriptors((value as Unknown<Index>).manifests);

export function isManifest(value: unknown): value is Manifest {
  if (!isObject(value)) return false;
  const { config, layers } = value as Unknown<Manifest>;
  return isDescriptor(config) && areDescriptors(layers);
}

/** The expected types of optional config fields. */
const fieldTypes: readonly [
  what: string,
  isValid: (value: unknown) => boolean,
  fields: readonly (keyof ProcessDefaults)[],
][] = [
  ["a list of strings", areStrings, ["Env", "Entrypoint", "Cmd", "Shell"]],
  ["a string", (value) => typeof value === "string", ["User", "WorkingDir", "StopSignal"]],
  ["an object", isObject, ["ExposedPorts", "Volumes", "Labels"]],
];

/**
 * Reads an image's config.
 * @param mediaType the descriptor's media type, for the error if this is not an image config
 * @throws Error that names the invalid field, or for too many layers
 */
export function parseConfig(bytes: Uint8Array, mediaType: string = MediaType.config): ImageConfig {
  const config = JSON.parse(Buffer.from(bytes).toString()) as Unknown<ImageConfig> | null;
  const invalidField = (field: string, what: string) =>
    new Error(`invalid image config: ${field} is not ${what}`);
  if (!isObject(config)) throw invalidField("the top level", "an object");
  if (
    config.rootfs === undefined &&
    mediaType !== MediaType.config &&
    mediaType !== MediaType.dockerConfig
  )
    throw new Error(`not a container image: its config has the media type ${mediaType}`);
  if (!areStrings((config.rootfs as Unknown<ImageConfig["rootfs"]> | undefined)?.diff_ids))
    throw invalidField("rootfs.diff_ids", "a list of strings");
  const processDefaults = config.config ?? {};
  if (!isObject(processDefaults)) throw invalidField("config", "an object");
  for (const [what, isValid, fields] of fieldTypes)
    for (const field of fields) {
      const value = (processDefaults as Unknown<ProcessDefaults>)[field] ?? undefined;
      if (value !== undefined && !isValid(value)) throw invalidField(`config.${field}`, what);
    }
  const layers = new Set((config as ImageConfig).rootfs.diff_ids).size;
  if (layers > MAX_LAYERS)
    throw new Error(
      `the image has ${layers} layers, and a container can have at most ${MAX_LAYERS}`,
    );
  return config as ImageConfig;
}

/**
 * Returns the image's history, or a placeholder entry per layer. Buildah rejects a base image with
 * fewer history entries than layers.
 */
export const historyOf = ({ history, rootfs }: ImageConfig): NonNullable<ImageConfig["history"]> =>
  history?.length ? history : rootfs.diff_ids.map(() => ({ created: new Date(0).toISOString() }));

const SHA256 = /^sha256:[0-9a-f]{64}$/;

export const isSha256 = (digest: string): boolean => SHA256.test(digest);

/**
 * Returns a digest's algorithm, such as "sha256". @throws Error for a malformed digest, which must
 * not be inserted into a URL.
 */
export function algorithmOf(digest: string): string {
  if (!/^(sha256:[0-9a-f]{64}|sha384:[0-9a-f]{96}|sha512:[0-9a-f]{128})$/.test(digest))
    throw new Error(`invalid digest ${JSON.stringify(digest)}`);
  return digest.slice(0, 6);
}

/** Returns `bytes`. @throws DigestMismatch if they do not have the digest. */
export function verifyDigest(bytes: Buffer, digest: string): Buffer {
  const actual = digestOf(bytes, algorithmOf(digest));
  if (actual !== digest)
    throw new DigestMismatch(`unexpected digest ${actual}, expected ${digest}`);
  return bytes;
}

/** Returns the content that is embedded in a descriptor's `data` field. @throws DigestMismatch */
export const embedded = ({ data, digest }: Descriptor): Buffer | undefined =>
  data ? verifyDigest(Buffer.from(data, "base64"), digest) : undefined;

/**
 * The hex part of a digest. Throws unless it is a well-formed sha256 digest, because the result is
 * used in file paths.
 */
export function digestHex(digest: string): string {
  if (!SHA256.test(digest))
    throw new Error(`unsupported digest ${JSON.stringify(digest)}: only sha256 is supported here`);
  return digest.slice(7);
}
