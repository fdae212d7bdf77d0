// Rewrites the links in proxied HTML to go through the proxy
// (k8s.io/apimachinery/pkg/util/proxy/transport.go).

export interface LinkRewriteContext {
  /** The proxy's path prefix, such as "/api/v1/namespaces/default/pods/web/proxy". */
  readonly prefix: string;
  /** The backend's host, and the host that the client requested. */
  readonly hosts: readonly string[];
}

const PARTS = /^(?:([a-zA-Z][\w+.-]*):)?(?:\/\/([^/?#]*))?([^?#]*)(.*)$/s;

export function rewriteLink(link: string, { prefix, hosts }: LinkRewriteContext): string {
  const [, , host, path = "", rest = ""] = PARTS.exec(link)!;
  if ((host && !hosts.includes(host)) || !path.startsWith("/")) return link;
  return (path.startsWith(prefix) ? path : prefix + path) + rest;
}

/** Which attributes of which elements are links. */
const attributes: Readonly<Record<string, string>> = {
  a: "href",
  applet: "codebase",
  area: "href",
  audio: "src",
  base: "href",
  blockquote: "cite",
  body: "background",
  button: "formaction",
  command: "icon",
  del: "cite",
  embed: "src",
  form: "action",
  frame: "longdesc src",
  head: "profile",
  html: "manifest",
  iframe: "longdesc src",
  img: "longdesc src usemap",
  input: "src usemap formaction",
  ins: "cite",
  link: "href",
  object: "classid codebase data usemap",
  q: "cite",
  script: "src",
  source: "src",
  video: "poster src",
};

// An unterminated tag, quote or comment matches up to the end of the page. If such matches failed,
// the search would be quadratic.
const REST_OF_TAG = /(?:[^>"']+|"[^"]*"?|'[^']*'?)*>?/;
/**
 * Matches a whole comment, a whole script, or a start tag. Text inside comments and scripts must
 * not be treated as tags.
 */
const tagPattern = new RegExp(
  String.raw`<!--.*?(?:-->|$)|(<script\b${REST_OF_TAG.source})(.*?(?:</script|$))|<([a-z][a-z0-9]*)${REST_OF_TAG.source}`,
  "gis",
);
const ATTRIBUTE = /([^\s=>"'/]+)(?:(\s*=\s*)(?:"([^"]*)"|'([^']*)'|([^\s>"']+)))?/g;

export function rewriteHtmlLinks(html: string, page: LinkRewriteContext): string {
  const tag = (text: string, name: string) => {
    const links = attributes[name.toLowerCase()]?.split(" ");
    if (!links) return text;
    return text.replace(
      ATTRIBUTE,
      (all, key: string, equals?: string, double?: string, single?: string, bare?: string) => {
        if (!equals || !links.includes(key.toLowerCase())) return all;
        const link = (double ?? single ?? bare ?? "").replaceAll("&amp;", "&");
        const value = rewriteLink(link, page).replaceAll("&", "&amp;").replaceAll('"', "&#34;");
        return `${key}${equals}"${value}"`;
      },
    );
  };
  return html.replace(tagPattern, (all, script?: string, code?: string, name?: string) => {
    if (script) return tag(script, "script") + code;
    return name ? tag(all, name) : all;
  });
}
