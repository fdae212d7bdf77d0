const defaultPorts: Readonly<Record<string, number>> = {
  "http:": 80,
  "https:": 443,
  "ws:": 80,
  "wss:": 443,
};

/**
 * The port that a URL leads to, or 0 if neither it nor its scheme has one. Use this instead of
 * `URL.port`, which is empty for the scheme's default port, even if the text has it.
 */
export function urlPort(url: string | URL): number {
  const { port, protocol } = typeof url === "string" ? new URL(url) : url;
  return port === "" ? (defaultPorts[protocol] ?? 0) : Number(port);
}

/** A URL's host name, or its IP address without brackets. */
export const hostOf = (url: URL): string => url.hostname.replace(/^\[|\]$/g, "");
