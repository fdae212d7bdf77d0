// Runs image credential provider plugins (KEP-2133).
import { parseDuration } from "../../api/codec/time.ts";
import { parseReference, repository } from "../../api/rules/image-reference.ts";
import { logger } from "../../platform/log.ts";
import { run } from "../../platform/process.ts";
import { type Credential, nodeCredentialsFor, registryPatternMatches } from "./credentials.ts";
import { type Registries, registriesOf } from "./docker-config.ts";
import type { Provider } from "./provider-config.ts";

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

async function execPlugin(
  { argv, env, apiVersion }: Provider,
  image: string,
): Promise<ProviderResponse> {
  const input = `${JSON.stringify({ kind: "CredentialProviderRequest", apiVersion, image })}\n`;
  const { code, stdout, stderr } = await run(argv, {
    input,
    env: { ...process.env, ...env },
    timeout: TIMEOUT,
  });
  if (code !== 0) throw new Error(`exit code ${code}: ${stderr.trim()}`);
  let response: ProviderResponse | null;
  try {
    response = JSON.parse(stdout) as ProviderResponse | null;
  } catch {
    // The parser's message quotes the text, which may contain a password.
    throw new Error("response is not JSON");
  }
  if (response?.kind !== "CredentialProviderResponse" || response.apiVersion !== apiVersion)
    throw new Error(`response is not a CredentialProviderResponse of ${apiVersion}`);
  if (!["Image", "Registry", "Global"].includes(response.cacheKeyType))
    throw new Error("cacheKeyType must be Image, Registry or Global");
  return response;
}

export class CredentialProviders {
  readonly #providers: readonly Provider[];
  readonly #cache = new Map<string, { registries: Registries; until: number }>();

  constructor(providers: readonly Provider[]) {
    this.#providers = providers;
  }

  /**
   * Returns matching credentials, most specific first. A failing plugin is skipped, because the
   * image may be public.
   */
  async credentialsFor(image: string, now = Date.now()): Promise<Credential[]> {
    for (const [key, { until }] of this.#cache) if (until <= now) this.#cache.delete(key);
    const { domain, path } = parseReference(image);
    const matchesImage = (pattern: string) => registryPatternMatches(pattern, domain, path);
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
      const { auth, cacheKeyType, cacheDuration } = await execPlugin(
        provider,
        repository(reference),
      );
      const registries = registriesOf(auth);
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
