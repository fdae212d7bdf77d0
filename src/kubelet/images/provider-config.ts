// Parses CredentialProviderConfig, which maps images to credential provider plugins.
import { constants, readdirSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseDuration } from "../../api/codec/time.ts";
import { parseDocument } from "../../api/config/documents.ts";
import { type Shape, validateShape } from "../../api/config/shape.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { checkAccess } from "../../platform/runtime/access.ts";
import { readTextFile } from "../../platform/text-file.ts";

export interface Provider {
  name: string;
  argv: readonly string[];
  env: Readonly<Record<string, string>>;
  /** The API version of requests and responses. */
  apiVersion: string;
  matchImages: readonly string[];
  /** The default cache duration of responses, in milliseconds. */
  cacheDuration: number;
}

interface ProviderEntry {
  name?: string;
  apiVersion?: string;
  matchImages?: string[];
  defaultCacheDuration?: string;
  args?: string[];
  env?: { name: string; value?: string }[];
}

const configShape: Shape = {
  providers: [
    {
      name: "string",
      apiVersion: "string",
      matchImages: ["string"],
      defaultCacheDuration: "duration",
      args: ["string"],
      env: [{ name: "string", value: "string" }],
    },
  ],
};

const versions = ["v1", "v1beta1", "v1alpha1"].map(
  (version) => `credentialprovider.kubelet.k8s.io/${version}`,
);

function providerOf(entry: ProviderEntry, binDir: string): Provider {
  const {
    name = "",
    apiVersion = "",
    matchImages,
    defaultCacheDuration,
    args,
    env,
    ...others
  } = entry;
  const invalid = (why: string) => new Error(`provider ${JSON.stringify(name)}: ${why}`);
  const [other] = Object.keys(others);
  if (other === "tokenAttributes")
    throw invalid("tokenAttributes are not supported: providers do not get service account tokens");
  if (other !== undefined) throw invalid(`unknown field ${JSON.stringify(other)}`);
  if (!/^[^/ ]+$/.test(name) || /^\.\.?$/.test(name))
    throw invalid("name must be the name of a file in --image-credential-provider-bin-dir");
  if (!versions.includes(apiVersion))
    throw invalid(`apiVersion must be one of ${versions.join(", ")}`);
  if (!Array.isArray(matchImages) || matchImages.length === 0)
    throw invalid("at least 1 item in matchImages is required");
  if (defaultCacheDuration === undefined) throw invalid("defaultCacheDuration is required");
  const program = resolve(binDir, name);
  checkAccess(program, constants.X_OK);
  return {
    name,
    apiVersion,
    matchImages,
    argv: [program, ...(args ?? [])],
    env: Object.fromEntries((env ?? []).map((variable) => [variable.name, variable.value ?? ""])),
    cacheDuration: parseDuration(defaultCacheDuration) / 1e6,
  };
}

function filesOf(path: string): string[] {
  if (!statSync(path, { throwIfNoEntry: false })?.isDirectory()) return [path];
  const names = readdirSync(path, { withFileTypes: true })
    .filter((entry) => !entry.isDirectory() && /\.(json|ya?ml)$/.test(entry.name))
    .map(({ name }) => name);
  if (names.length === 0)
    throw new UsageError(
      `--image-credential-provider-config: ${path} has no .json, .yaml or .yml file`,
    );
  return names.sort().map((name) => join(path, name));
}

/** Reads providers from a file or directory. Throws a UsageError that names the invalid file. */
export function readProviders(path: string, binDir: string): Provider[] {
  if (!binDir)
    throw new UsageError(
      "--image-credential-provider-config needs --image-credential-provider-bin-dir",
    );
  const names = new Set<string | undefined>();
  return filesOf(path).flatMap((file) => {
    try {
      const document = parseDocument(readTextFile(file), { allowDuplicates: true }) ?? {};
      const { kind, providers } = validateShape<{ kind?: string; providers?: ProviderEntry[] }>(
        document,
        configShape,
        "ignore",
      );
      if (kind !== "CredentialProviderConfig" || !Array.isArray(providers))
        throw new Error("not a CredentialProviderConfig with providers");
      // Responses are cached by the provider's name.
      for (const { name } of providers) {
        if (names.has(name)) throw new Error(`duplicate provider name ${JSON.stringify(name)}`);
        names.add(name);
      }
      return providers.map((entry) => providerOf(entry, binDir));
    } catch (error) {
      throw new UsageError(
        `--image-credential-provider-config: ${file}: ${(error as Error).message}`,
      );
    }
  });
}
