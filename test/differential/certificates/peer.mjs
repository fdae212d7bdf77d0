// The TLS peer of both API servers. It runs on Node.js, because BoringSSL refuses to present some of
// the certificates. It reads a JSON request from its first argument's file, and prints JSON.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, request } from "node:https";
import { json } from "node:stream/consumers";
import { createSecureContext } from "node:tls";

const { chains, servers } = JSON.parse(readFileSync(process.argv[2], "utf8"));
const tlsOf = ({ cert, key }) => ({ cert, key, ciphers: "DEFAULT:@SECLEVEL=0" });

/** A webhook that denies everything, which proves that it was called. */
async function serveWebhook(chain) {
  const server = createServer(tlsOf(chain), async (incoming, response) => {
    const { apiVersion, kind, request: review } = await json(incoming);
    const denial = { uid: review.uid, allowed: false, status: { message: "reached" } };
    response.setHeader("content-type", "application/json");
    response.end(JSON.stringify({ apiVersion, kind, response: denial }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return server.address().port;
}

/** Whether a server takes the certificate for a user's. Anonymous users may not create this review. */
function authenticates(server, chain) {
  const url = `${server}/apis/authentication.k8s.io/v1/selfsubjectreviews`;
  const options = {
    method: "POST",
    headers: { "content-type": "application/json" },
    secureContext: createSecureContext(tlsOf(chain)),
    rejectUnauthorized: false,
    agent: false,
  };
  return new Promise((resolve) => {
    request(url, options, (response) => resolve(response.resume().statusCode === 201))
      .on("error", () => resolve(false))
      .end('{"apiVersion":"authentication.k8s.io/v1","kind":"SelfSubjectReview"}');
  });
}

const results = [];
for (const chain of chains)
  results.push(
    await (servers
      ? Promise.all(servers.map((server) => authenticates(server, chain)))
      : serveWebhook(chain)),
  );
console.log(JSON.stringify(results));
