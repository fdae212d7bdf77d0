// The differences from upstream that configuration files, webhooks and the audit log may show.
import type { Difference } from "../findings.ts";

interface Accepted {
  /** The names of the observations. The default is all. */
  readonly name?: RegExp;
  readonly path: RegExp;
  /** What each side has there, as JSON. The default is anything. */
  readonly ours?: RegExp;
  readonly upstream?: RegExp;
  readonly reason: string;
}

const accepted: readonly Accepted[] = [
  {
    name: /^providers in etcd$/,
    path: /^providers\.kubun-format$/,
    reason: "This key records which migrations have run, and holds only a number.",
  },
  {
    name: /^static token .* for \[vault\]$/,
    path: /^reviews\.authenticate$/,
    reason: "A static token is never sent to the webhook, even if its audience is wrong.",
  },
  {
    name: /"resource":"csinodes","subresource":"status"/,
    path: /^node\.reason$/,
    upstream: /requires CSIVolumeHealth/,
    reason: "The refusal does not advise a feature gate that kubun lacks.",
  },
  {
    name: /^bootstrap token comma0$/,
    path: /./,
    reason: "A bootstrap token may have a comma too many in its groups.",
  },
  {
    name: /^header "Bearer {2}plain"$/,
    path: /./,
    reason: "A token may follow several spaces.",
  },
  {
    name: /ID token|(explained|expired|not yet valid), reviewed for \[vault\]$/,
    path: /^body\.status\.error$/,
    upstream: /invalid bearer token/,
    reason:
      "The reason for refusing a token can have other words, or precede that of its audience.",
  },
  {
    name: /^TokenRequest with another namespace$|^exec in a missing pod/,
    path: /^(code|body|audit\.\w+\.response)/,
    reason: "Of two mistakes in one request, the other is reported.",
  },
  {
    name: /^an editor/,
    path: /message$/,
    upstream: /resolution errors: \[role(binding)?s\./,
    reason: "A missing role is a role in every message. Upstream names the written resource.",
  },
  {
    name: /confused|failing|^SubjectAccessReview|^cached token 3/,
    path: /^body(\.status\.evaluationError)?$|responseStatus\.(status|message|reason|details)$/,
    upstream: /^$|^"(Internal Server Error|the server could not find|\[?cel evaluation error)/,
    reason: "An authorizer's failure is a Status instead of a text, and names the first webhook.",
  },
  {
    name: /^(confused|failing) .* impersonates$/,
    path: /^(code|body|audit)/,
    reason: "If the authorizer of an impersonation fails, the client gets 500 instead of 403.",
  },
  {
    name: /^impersonating {"group":"a"}$/,
    path: /^(code|body|audit)/,
    reason: "Impersonating a group without a user gets 400 instead of 500.",
  },
  {
    name: /^impersonating .*\["b","a","b"\]/,
    path: /\.groups$/,
    reason: "A group that is impersonated twice is listed once.",
  },
  {
    name: /^denied .*(in%20\(&|limit=many)/,
    path: /(name|message|core-collection)$/,
    reason: "A list with invalid options is authorized for its selected name, and then gets 400.",
  },
  {
    name: /^denied GET \/api\/v1\/proxy\//,
    path: /^(body|reviews|audit)/,
    reason: "No server has paths that begin with /proxy/, so they are not given the verb proxy.",
  },
  {
    name: /^rules of admin$/,
    path: /./,
    reason: "The rules of system:masters are complete, and allow everything.",
  },
  {
    name: /^an editor binds a missing role$/,
    path: /(message|details\.kind)$/,
    reason: "The missing role is called a role. Upstream calls it a role binding.",
  },
  {
    name: /^(create from broken JSON|get in an unknown form|get an unknown path) /,
    path: /^body\.(message|details)$|^audit\.\w+\.response(Object|Status\.(?!code))/,
    reason: "These errors have other words, and are audited as a Status.",
  },
  {
    name: /^get a group /,
    path: /responseObject$/,
    reason: "Discovery documents are not copied to the audit log.",
  },
  {
    path: /columnDefinitions\[\d+\]\.description$/,
    reason: "Descriptions are in kubun's own words.",
  },
  {
    path: /requestObject\.apiVersion$/,
    upstream: /__internal/,
    reason: "DeleteOptions are audited with a public version.",
  },
  {
    name: /^a pod's token for 3607 s$/,
    path: /^lifetime$/,
    ours: /^7200$/,
    reason: "--service-account-max-token-expiration also limits an extended token.",
  },
  {
    name: /^\/version during a shutdown$/,
    path: /./,
    reason: "Load balancers that probe /version get their answer during a shutdown.",
  },
  {
    path: /^providers\.ranges$/,
    reason: "Node ports are allocated from the Services, so no bitmap of them is stored.",
  },
  {
    path: /^headers\.(vary|www-authenticate)$/,
    upstream: /^$/,
    reason: "HTTP requires Vary with CORS, and WWW-Authenticate with 401.",
  },
  {
    path: /^headers\.x-content-type-options$/,
    reason: "A 403 lacks nosniff. Browsers do not guess the type of JSON.",
  },
  {
    name: /^headers 2 /,
    path: /^headers\.(audit-id|cache-control|strict-transport-security)$/,
    reason: "A CORS preflight is answered before the handler chain.",
  },
  {
    name: /^--authorization-config: (\/authorizers=.{10}RBAC.{10}other|matchConditions=.*"true".*"true")|^--authentication-config: claimMappings.extra=.*(a\.io\/"|a_b|b c)|"identity":null|^--token-auth-file: "a,b\\"c/,
    path: /^verdict$/,
    upstream: /^"refused/,
    reason: "These mistakes in a file are harmless, and are accepted.",
  },
  {
    name: /: (two documents|(resources|users)=\[null\])$/,
    path: /^verdict$/,
    ours: /^"refused/,
    reason: "A second document or an empty list item is refused. Upstream ignores them.",
  },
  {
    path: /^verdict$/,
    ours: /^"refused, /,
    upstream: /^"refused"$/,
    reason: "The error names its field, where upstream's does not.",
  },
  {
    name: /: empty$|"-1s"|kubeConfigFile="\/|\[null\]|="Other"$|=\[{}\]$|"rbac"},|"\("|" "|"key":""|"endpoint":""|{},"aesgcm"/,
    path: /^verdict$/,
    ours: /^"refused/,
    upstream: /^"refused/,
    reason: "Both refuse the file, with errors of another type or number.",
  },
];

export const isAccepted = (name: string, { path, ours, upstream }: Difference): boolean =>
  accepted.some(
    (row) =>
      row.path.test(path) &&
      row.name?.test(name) !== false &&
      row.ours?.test(JSON.stringify(ours) ?? "") !== false &&
      row.upstream?.test(JSON.stringify(upstream) ?? "") !== false,
  );
