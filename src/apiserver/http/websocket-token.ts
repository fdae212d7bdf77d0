// Browsers cannot set an Authorization header on a WebSocket, so they send the token as a
// subprotocol (k8s.io/apiserver/pkg/authentication/request/websocket).
const NAME = "sec-websocket-protocol";
const PREFIX = "base64url.bearer.authorization.k8s.io.";
const UNPADDED = /^[\w-]+$/;

/** Moves the token to the Authorization header, so that it is not forwarded as a subprotocol. */
export function withProtocolToken(fields: readonly string[]): readonly string[] {
  if (!fields.some((value, i) => i % 2 === 1 && fields[i - 1] === NAME && value.includes(PREFIX)))
    return fields;
  const kept: string[] = [];
  const tokens: string[] = [];
  for (let i = 0; i < fields.length; i += 2) {
    if (fields[i] !== NAME) {
      kept.push(fields[i]!, fields[i + 1]!);
      continue;
    }
    const protocols = fields[i + 1]!.split(",").map((protocol) => protocol.trim());
    tokens.push(
      ...protocols.filter((p) => p.startsWith(PREFIX)).map((p) => p.slice(PREFIX.length)),
    );
    const others = protocols.filter((p) => !p.startsWith(PREFIX));
    if (others.length > 0) kept.push(NAME, others.join(", "));
  }
  // A malformed token is rejected like any invalid token.
  const [token = ""] = tokens;
  const isWellFormed = tokens.length === 1 && UNPADDED.test(token);
  if (!kept.includes("authorization"))
    kept.push(
      "authorization",
      `Bearer ${isWellFormed ? Buffer.from(token, "base64url") : "invalid"}`,
    );
  return kept;
}
