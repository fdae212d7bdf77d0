/**
 * Returns a replacement for a function or class that the web build leaves out. Calling or
 * constructing it throws.
 * @param action what cannot be done, such as "listen on a port"
 */
export function unavailableOnWeb(action: string): () => never {
  return function unavailable(): never {
    throw new Error(
      `kubun/web cannot ${action}: use the "kubun" library or \`kubun up --name NAME\` for that`,
    );
  };
}
