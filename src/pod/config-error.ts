/** A container's configuration cannot be built from its spec (CreateContainerConfigError). */
export class ConfigError extends Error {
  override name = "ConfigError";
}
