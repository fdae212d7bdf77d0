// Detects other ingress controllers' annotations that kubun does not implement. A route is not
// served if such an annotation restricts access. Controllers use similar terms, so restrictions are
// recognized by keywords in the key, under any prefix.
import type { KubeObject } from "../../api/object.ts";

const KNOWN_CONTROLLER =
  /(^|\.)(ingress\.[^/]+|nginx\.(org|com)|haproxy[^/]+|konghq\.com|projectcontour\.io|k8s\.apisix\.apache\.org|networking\.gke\.io|higress\.io|ngrok\.com|traefik\.io|zalando\.org|getambassador\.io)\//;

/** Matches whole words in the output of `wordsOf`. */
const anyOf = (...phrases: string[]): RegExp => new RegExp(`\\b(${phrases.join("|")})\\b`);

/**
 * Splits text into lowercase words: "example.com/ip_allowList" becomes "example com ip allow list".
 */
const wordsOf = (text: string): string =>
  text
    .replace(/([a-z])([A-Z])/g, "$1 $2")
    .toLowerCase()
    .replace(/[^a-z\d]+/g, " ");

const authentication = anyOf(
  "(o|basic|digest|forward|ext)?auth[nz2]?|authenticat(e|ed|ion)|authori[sz](e|ed|ation)",
  "jwt|jwks|oidc|openid|saml|sso|ldap|iap|htpasswd|password|api ?keys?|required? login|login required",
  "allow(ed)? (users|groups|domains|emails|roles|idp)",
);
const allowList = anyOf(
  "(ip)?(white|allow) ?list(ed|s)?|allow(ed)? (ips?|cidrs?|sources?|networks?|countries)",
  "source (ranges?|ips?|cidrs?)|inbound cidrs|ip (allow|filter|restrictions?|polic(y|ies))|acls?|security groups?",
);
const denyList = anyOf(
  "(ip)?(black|block) ?list(ed|s)?|deny(list)?|denied|block(ed)? (ips?|cidrs?|countries)",
);
const clientCertificate = anyOf(
  "m ?tls|mutual tls|client (ca|certs?|certificates?)|verify client|tls options|ssl profile",
);
const authTls = anyOf("auth tls");
const restrictions: readonly RegExp[] = [authentication, allowList, denyList, clientCertificate];

/**
 * Annotation keys that contain restriction keywords but do not restrict access, such as
 * "limit-whitelist".
 */
const harmless = anyOf("^checksum|^gethomepage|cors|limit (white|allow) ?list|no auth");
/** Keys that refer to other objects, which may restrict access. */
const REFERENCE =
  /[/.](middlewares?|plugins|plugin-config-name|(access|security|traffic)-polic(y|ies))$/;
/** Like REFERENCE, but so generic that they count only under a known controller's prefix. */
const CONTROLLER_REFERENCE = /\/(policy|policies|modules)$/;
/** Keys whose value is raw controller configuration. */
const snippet = anyOf(
  "snippets?|config (backend|frontend)|skipper (filter|predicate|routes)|io conditions",
);
const hostSnippet = anyOf("server snippets?", "config frontend");
const restrictingDirective = anyOf(
  "(return|exit|status) 4(01|03|04|44)|reject|access by lua|secure link|ssl client verify|webhook",
);
/**
 * Snippet syntax that restricts access. $remote_user counts because such a snippet overwrites an
 * identity header, which a client could forge if the snippet were ignored.
 */
const RESTRICTING_SYNTAX =
  /(^|[\s{;])internal\s*;|\$remote_user\b|\b(ClientIP|Source(FromLast)?)\(/;
/**
 * Header directives are removed before the keyword search, because "X-Frame-Options: DENY" would
 * look like a restriction.
 */
const HEADER_DIRECTIVE =
  /\b(add_header|more_set_headers|proxy_(set|pass|hide)_header|(set|add)-header)\s[^;\n]*/g;

export const DISABLED_VALUE = /^(|false|off|no|none|disabled?)$/i;

function restricts(key: string, value: string): boolean {
  const words = wordsOf(key);
  if (DISABLED_VALUE.test(value.trim()) || harmless.test(words)) return false;
  if (REFERENCE.test(key) || (CONTROLLER_REFERENCE.test(key) && KNOWN_CONTROLLER.test(key)))
    return true;
  const matched = restrictions.filter((restriction) => restriction.test(words));
  // An allow list with 0.0.0.0/0 is not a restriction. cert-manager sets such a list on its ACME
  // challenge Ingresses.
  if (matched.length === 1 && matched[0] === allowList)
    return value.includes("!") || !value.split(/[\s,]+/).includes("0.0.0.0/0");
  if (matched.length > 0 || !snippet.test(words)) return matched.length > 0;
  const directives = wordsOf(value.replace(HEADER_DIRECTIVE, ""));
  return (
    RESTRICTING_SYNTAX.test(value) ||
    [...restrictions, restrictingDirective].some((pattern) => pattern.test(directives))
  );
}

const keysOf = (
  { metadata: { annotations = {} } }: KubeObject,
  selects: (key: string, value: string) => boolean,
): string[] =>
  Object.keys(annotations)
    .filter((key) => selects(key, annotations[key]!))
    .sort();

/**
 * The annotations that may require authentication, an allowed source address or a client
 * certificate.
 */
export const restrictingAnnotations = (object: KubeObject): string[] => keysOf(object, restricts);

/** A client certificate is checked in the TLS handshake, before the path is known. */
export const isClientCertificateAnnotation = (key: string): boolean =>
  [authTls, clientCertificate].some((words) => words.test(wordsOf(key)));

/**
 * The restricting annotations that apply to every path of an Ingress's hosts, also to those of
 * other Ingresses. ingress-nginx puts them into nginx's `server` block, and all others into a
 * `location`. Of a canary, it takes only those for client certificates.
 */
export const hostRestrictingAnnotations = (object: KubeObject): string[] =>
  restrictingAnnotations(object).filter(
    (key) =>
      isClientCertificateAnnotation(key) || (hostSnippet.test(wordsOf(key)) && !isCanary(object)),
  );

/** The annotations that are meant for another controller. */
export const foreignAnnotations = (object: KubeObject): string[] =>
  keysOf(object, (key, value) => KNOWN_CONTROLLER.test(key) || restricts(key, value));

/**
 * Whether an Ingress is a canary, which gets a share of a primary Ingress's traffic and inherits
 * its access restrictions.
 */
export const isCanary = (object: KubeObject): boolean =>
  keysOf(
    object,
    (key, value) =>
      KNOWN_CONTROLLER.test(key) && key.endsWith("/canary") && /^(1|t|true)$/i.test(value),
  ).length > 0;
