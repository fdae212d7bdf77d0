// Runs image credential provider plugins (KEP-2133).

import { struct } from "../../api/codec/go-types.ts";
import { decodeKubernetesReply } from "../../api/codec/reply.ts";
import { parseDuration } from "../../api/codec/time.ts";
import { parseReference, repository } from "../../api/rules/image-reference.ts";
import { logger } from "../../platform/log.ts";
import { run } from "../../platform/process.ts";
import { metrics } from "../model/metrics.ts";
import { type Credential, nodeCredentialsFor } from "./credentials.ts";
import { authEntry, checkRegistries, type Registries } from "./docker-config.ts";
import type { Provider } from "./provider-config.ts";
import { matchesRegistry } from "./registry-pattern.ts";

/** Timeout of a plugin, in milliseconds. */
const TIMEOUT = 60_000;

interface ProviderResponse {
  kind?: string;
  apiVersion?: string;
  /** The scope in which the response is cached. */
  cacheKeyType: "Image" | "Registry" | "Global";
  cacheDuration?: string;
  auth?: Registries;
}

const providerResponse = struct("v1.CredentialProviderResponse", {
  kind: "string",
  apiVersion: "string",
  cacheKeyType: "string",
  cacheDuration: "string",
  auth: { "*": authEntry },
});

async function execPlugin(
  { name, argv, env, apiVersion }: Provider,
  image: string,
): Promise<ProviderResponse> {
  const input = `${JSON.stringify({ kind: "CredentialProviderRequest", apiVersion, image })}\n`;
  const labels = { plugin_name: name };
  const call = async (): Promise<string> => {
    const options = { input, env: { ...process.env, ...env }, timeout: TIMEOUT };
    const { code, stdout, stderr } = await run(argv, options);
    if (code !== 0) throw new Error(`exit code ${code}: ${stderr.trim()}`);
    return stdout;
  };
  const stdout = await metrics.credentialProvider.time(labels, call).catch((error: unknown) => {
    metrics.credentialProviderErrors.inc(1, labels);
    throw error;
  });
  const kind = "CredentialProviderResponse";
  const response = decodeKubernetesReply<ProviderResponse>(stdout, providerResponse, {
    kind,
    apiVersion,
  });
  if (response.kind !== kind || response.apiVersion !== apiVersion)
    throw new Error(`response is not a ${kind} of ${apiVersion}`);
  if (!["Image", "Registry", "Global"].includes(response.cacheKeyType))
    throw new Error("cacheKeyType must be Image, Registry or Global");
  return response;
}

export class CredentialProviders {
  readonly #providers: readonly Provider[];
  readonly #cache = new Map<string, { registries: Registries; until: number }>();
  /** The calls in progress, by provider and image. The replicas of a workload start together. */
  readonly #calls = new Map<string, Promise<ProviderResponse>>();

  constructor(providers: readonly Provider[]) {
    this.#providers = providers;
  }

  /**
   * Returns matching credentials, most specific first. A failing plugin is skipped, because the
   * image may be public.
   */
  async credentialsFor(image: string, now = performance.now()): Promise<Credential[]> {
    for (const [key, { until }] of this.#cache) if (until <= now) this.#cache.delete(key);
    const reference = parseReference(image);
    const matchesImage = (pattern: string) => matchesRegistry(pattern, reference);
    const responses = await Promise.all(
      this.#providers
        .filter((p) => p.matchImages.some(matchesImage))
        .map((p) => this.#lookUp(p, image, now)),
    );
    return nodeCredentialsFor(image, responses);
  }

  async #lookUp(provider: Provider, image: string, now: number): Promise<Registries> {
    const reference = parseReference(image);
    const { name } = provider;
    const keys = {
      Image: `${name} ${repository(reference)}`,
      Registry: `${name} ${reference.domain}`,
      Global: name,
    };
    const known =
      this.#cache.get(keys.Image) ?? this.#cache.get(keys.Registry) ?? this.#cache.get(keys.Global);
    if (known) return known.registries;
    try {
      const call =
        this.#calls.get(keys.Image) ??
        execPlugin(provider, repository(reference)).finally(() => this.#calls.delete(keys.Image));
      this.#calls.set(keys.Image, call);
      const { auth, cacheKeyType, cacheDuration } = await call;
      const registries = checkRegistries(auth);
      const until =
        now + (cacheDuration ? parseDuration(cacheDuration) / 1e6 : provider.cacheDuration);
      this.#cache.set(keys[cacheKeyType], { registries, until });
      return registries;
    } catch (error) {
      logger("kubelet").error("A credential provider failed", error, { provider: name, image });
      return {};
    }
  }
}
