// Generates routes, requests and the responses of backends. Each unusual trait has a name, by which
// a difference is accepted.
import { seeded } from "../../../src/testing/seed.ts";

export const BACKENDS = 4;
const SITES = 40;

export interface Site {
  /** "a.test" or "*.a.test". */
  host: string;
  paths: { path: string; pathType: "Exact" | "Prefix"; backend: number }[];
}

export type Header = [name: string, value: string];

export interface Request {
  method: string;
  target: string;
  version: "HTTP/1.0" | "HTTP/1.1" | "HTTP/2" | (string & {});
  headers: Header[];
  /** As on the wire. */
  body: string;
  /** Changes the serialized head. */
  edit?: (head: string) => string;
}

export interface Response {
  statusLine: string;
  headers: Header[];
  body: string;
  edit?: (head: string) => string;
  /** It is sent before the request's body is read. */
  early?: boolean;
  /** The backend closes the connection after it. */
  closes?: boolean;
}

export interface Case {
  traits: string[];
  request: Request;
  response: Response;
}

export class Random {
  readonly next: () => number;
  constructor(seed: number) {
    this.next = seeded(Math.imul(seed, 0x9e3779b1));
  }
  below(limit: number): number {
    return Math.floor(this.next() * limit);
  }
  chance(probability: number): boolean {
    return this.next() < probability;
  }
  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)]!;
  }
  several<T>(most: number, make: () => T): T[] {
    return Array.from({ length: this.below(most + 1) }, make);
  }
}

const segments = [
  "api",
  "v1",
  "admin",
  "App",
  "a.b",
  "a-b",
  "a+b",
  "a:b",
  "~u",
  "café",
  "index.html",
];

export function generateSites(seed: number): Site[] {
  const random = new Random(seed);
  return Array.from({ length: SITES }, (_, i) => {
    const paths = new Map<string, Site["paths"][number]>();
    const wanted = [
      [],
      ...random.several(7, () => [
        random.pick(segments),
        ...random.several(1, () => random.pick(segments)),
      ]),
    ];
    for (const parts of wanted.slice(random.chance(0.8) ? 0 : 1)) {
      const path = `/${parts.join("/")}`;
      const pathType = parts.length > 0 && random.chance(0.3) ? "Exact" : "Prefix";
      paths.set(pathType + path, { path, pathType, backend: random.below(BACKENDS) });
    }
    return { host: `${random.chance(0.25) ? "*." : ""}site${i}.test`, paths: [...paths.values()] };
  });
}

type Traits<T> = Readonly<Record<string, (subject: T, random: Random) => unknown>>;

const percent = (character: string) => `%${character.charCodeAt(0).toString(16)}`;
const chunked = (body: string, size = (length: number) => length.toString(16), end = "0\r\n\r\n") =>
  (body.match(/.{1,4000}/gs) ?? []).map((part) => `${size(part.length)}\r\n${part}\r\n`).join("") +
  end;
const remove = (message: { headers: Header[] }, name: string) =>
  (message.headers = message.headers.filter(([other]) => other !== name));
const add =
  (...headers: Header[]) =>
  (message: { headers: Header[] }) =>
    message.headers.push(...headers);

/** Replaces the framing headers, and optionally encodes the body. */
const framed =
  (headers: (length: number) => Header[], encode: (body: string) => string = String) =>
  (message: Request | Response) => {
    message.body ||= "body";
    remove(message, "Content-Length");
    message.headers.push(...headers(message.body.length));
    message.body = encode(message.body);
  };
const coded = (coding: string, encode: (body: string) => string = chunked) =>
  framed(() => [["Transfer-Encoding", coding]], encode);
const lengths = (...formats: string[]) =>
  framed((length) =>
    formats.map((format) => ["Content-Length", format.replaceAll("N", String(length))]),
  );
const edited = (from: RegExp, to: string) => (message: Request | Response) =>
  (message.edit = (head) => head.replace(from, to));

/** Inserts one of the texts at a slash of the path, or at its end. */
const inPath =
  (...texts: string[]) =>
  (request: Request, random: Random) => {
    const at = random.pick([...request.target.matchAll(/(?=\/)|$/g)]).index;
    request.target =
      request.target.slice(0, at) +
      (at === 0 ? "/" : "") +
      random.pick(texts).slice(at === 0 ? 1 : 0) +
      request.target.slice(at);
  };
const host = (change: (host: string) => string) => (request: Request) =>
  (request.headers[0]![1] = change(request.headers[0]![1]));
const upgrade =
  (protocol: string, connection = "Upgrade") =>
  (request: Request) =>
    request.headers.push(["Connection", connection], ["Upgrade", protocol]);

const pathTraits: Traits<Request> = {
  "escaped letter": (r, random) =>
    (r.target = r.target.replace(/(?<!%.?)[a-z]/g, (c) => (random.chance(0.3) ? percent(c) : c))),
  "upper-case path": (r) => (r.target = r.target.toUpperCase()),
  "trailing slash": (r) => (r.target += "/"),
  "longer segment": (r) => (r.target += "x"),
  "repeated slash": inPath("/", "//"),
  "escaped slash": (r) => (r.target = r.target.replace(/(?<=.)\//, "%2F")),
  "dot segment": inPath("/.", "/..", "/x/.."),
  "escaped dot segment": inPath("/%2e", "/%2E%2e", "/x/.%2e"),
  "ambiguous dot segment": inPath("/..;", "/x%2f..", "/..%5cx", "/..\\x"),
  "dots in a name": inPath("/.well-known", "/a..b", "/...", "/a%2eb", "/%2ehidden"),
  "escaped delimiter": inPath("/a%20b", "/%3F", "/%23", "/%25", "/%2561", "/%3B", "/%5C"),
  "escaped control character": inPath("/%0a", "/%0d%0a", "/%7f", "/%ff"),
  "escaped NUL": inPath("/%00"),
  "invalid escape": inPath("/%", "/%zz", "/%a"),
  "raw delimiter": inPath(
    "/a;b=c",
    "/a,b",
    "/@",
    "/[a]",
    "/a|b",
    "/{a}",
    '/"',
    "/a\\b",
    "/*",
    "/^",
  ),
  "raw UTF-8": inPath("/\xc3\xa9"),
  fragment: (r) => (r.target += "#part"),
  "long path": inPath(`/${"a".repeat(3000)}`),
};

const queries = [
  "?",
  "?a=1&a=2",
  "?a=%20+%2B",
  "?u=/../x",
  "?a=1;b=2",
  "?%zz",
  "?a=[1]|{}",
  "?a=?&",
  "?\xc3\xa9",
];

const hostTraits: Traits<Request> = {
  "host with a port": host((name) => `${name}:8080`),
  "host with an empty port": host((name) => `${name}:`),
  "upper-case host": host((name) => name.toUpperCase()),
  "host with a trailing dot": host((name) => `${name}.`),
  "host with another label": host((name) => `deep.${name}`),
  "unknown host": host(() => "unknown.test"),
  "IPv6 host": host(() => "[::1]:80"),
};

/** Valid in both HTTP versions. */
const headerTraits: Traits<Request> = {
  "header case": add(["SOAPAction", "a"], ["x-lower", "b"], ["X-UPPER", "c"]),
  "usual headers": add(
    ["Accept", "*/*"],
    ["Authorization", "Bearer a"],
    ["If-None-Match", '"a"'],
    ["Range", "bytes=0-"],
  ),
  "repeated header": add(["X-List", "1"], ["X-List", "2"]),
  "empty header": add(["X-Empty", ""]),
  "header with an underscore": add(["X_Under", "a"]),
  "large header": add(["X-Large", "a".repeat(6000)]),
  "many headers": add(...Array.from({ length: 80 }, (_, i): Header => [`X-N${i}`, "a"])),
  cookie: add(["Cookie", "a=1; b=2"]),
  "forged forwarding headers": add(
    ["X-Forwarded-For", "192.0.2.1"],
    ["X-Forwarded-Proto", "https"],
    ["X-Real-Ip", "192.0.2.1"],
  ),
  "other forwarding headers": add(["Forwarded", "for=192.0.2.1"], ["X-Forwarded-User", "root"]),
  "proxy credentials": add(["Proxy-Authorization", "Basic YTpi"]),
  "Proxy header": add(["Proxy", "http://192.0.2.1"]),
};

const http1Traits: Traits<Request> = {
  "HTTP/1.0": (r) => (r.version = "HTTP/1.0"),
  "HTTP/1.2": (r) => (r.version = "HTTP/1.2"),
  "HTTP/3.0": (r) => (r.version = "HTTP/3.0"),
  "lower-case method": (r) => (r.method = r.method.toLowerCase()),
  "absolute target": (r) => (r.target = `http://${r.headers[0]![1]}${r.target}`),
  "absolute target of another host": (r) => (r.target = `http://site0.test${r.target}`),
  "relative target": (r) => (r.target = r.target.slice(1) || "a"),
  "asterisk target": (r) => Object.assign(r, { method: "OPTIONS", target: "*" }),
  "space in the target": (r) => (r.target += " a"),
  "empty line before the request": edited(/^/, "\r\n"),
  "bare LF in a request": edited(/\r\n/g, "\n"),
  "two spaces in the request line": edited(/ /, "  "),
  "no host": (r) => remove(r, "Host"),
  "empty host": host(() => ""),
  "two hosts": add(["Host", "site1.test"]),
  "host with a slash": host((name) => `${name}/a`),
  "host with a space": host((name) => `${name} a`),
  "host with a user": host((name) => `user@${name}`),
  "host with an invalid port": host((name) => `${name}:a`),
  "spaces around a value": add(["X-Padded", "  a  b  "]),
  "tab in a value": add(["X-Tab", "a\tb"]),
  "UTF-8 in a value": add(["X-Text", "\xc3\xa9"]),
  "control character in a value": add(["X-Control", "a\x01b"]),
  "NUL in a value": add(["X-Control", "a\0b"]),
  "folded request header": add(["X-Folded", "a\r\n b"]),
  "space before a colon": add(["X-Space ", "a"]),
  "invalid header name": add(["X(a)", "a"]),
  "two cookies": add(["Cookie", "a=1"], ["Cookie", "b=2"]),
  "hop-by-hop request headers": add(
    ["Connection", "keep-alive, X-Hop"],
    ["X-Hop", "a"],
    ["Keep-Alive", "timeout=5"],
  ),
  "Connection: close": add(["Connection", "close"]),
  "100-continue": add(["Expect", "100-continue"]),
  "unknown expectation": add(["Expect", "other"]),
  "chunked request": coded("chunked"),
  "chunked request in upper case": coded("Chunked", (body) =>
    chunked(body, (length) => `0${length.toString(16).toUpperCase()}`),
  ),
  "request chunk extension": coded("chunked", (body) =>
    chunked(body, (length) => `${length.toString(16)};a=b`),
  ),
  "space after a request chunk size": coded("chunked", (body) =>
    chunked(body, (length) => `${length.toString(16)} `),
  ),
  "request trailer": coded("chunked", (body) => chunked(body, undefined, "0\r\nX-Sum: 1\r\n\r\n")),
  "invalid request chunk": coded("chunked", (body) => chunked(body, () => "zz")),
  "unknown request coding": coded("gzip, chunked"),
  "identity request coding": coded("identity", String),
  "request length with zeros": lengths("00N"),
  "repeated request length": lengths("N", "N"),
  "conflicting request lengths": lengths("N", "1N"),
  "list of request lengths": lengths("N, N"),
  "signed request length": lengths("+N"),
  "request with a length and chunks": framed(
    () => [
      ["Content-Length", "4"],
      ["Transfer-Encoding", "chunked"],
    ],
    chunked,
  ),
  WebSocket: upgrade("websocket"),
  "WebSocket as Firefox asks": upgrade("WebSocket", "keep-alive, Upgrade"),
  "upgrade to another protocol": (r, random) =>
    upgrade(random.pick(["DERP", "tcp", "SPDY/3.1", "tailscale-control-protocol"]))(r),
  "upgrade to h2c": upgrade("h2c"),
  "upgrade without Connection": add(["Upgrade", "websocket"]),
};

const cut = (response: Response) =>
  Object.assign(response, { body: response.body.slice(0, -3), closes: true });

const responseTraits: Traits<Response> = {
  "response header case": add(["ETag", '"a"'], ["x-lower", "b"], ["WWW-Authenticate", "Basic"]),
  "two Set-Cookie": add(
    ["Set-Cookie", "a=1"],
    ["Set-Cookie", "b=2; Expires=Wed, 21 Oct 2015 07:28:00 GMT"],
  ),
  "Location header": add(["Location", "/next?a=%20"]),
  "empty response header": add(["X-Empty", ""]),
  "UTF-8 in a response header": add(["X-Text", "\xc3\xa9"]),
  "control character in a response header": add(["X-Control", "a\x01b"]),
  "hop-by-hop response headers": add(
    ["Connection", "X-Hop"],
    ["X-Hop", "a"],
    ["Keep-Alive", "timeout=5"],
  ),
  "folded response header": add(["X-Folded", "a\r\n b"]),
  "space before a response colon": add(["X-Space ", "a"]),
  "response line without a colon": edited(/\r\n/, "\r\nnonsense\r\n"),
  "invalid response header name": add(["X(a)", "a"]),
  "no space after a colon": edited(/: /g, ":"),
  "bare LF in a response": edited(/\r\n/g, "\n"),
  "no reason": edited(/ Reason/, ""),
  "empty reason": edited(/Reason/, ""),
  "two spaces in the status line": edited(/ /, "  "),
  "HTTP/1.0 response": (r) =>
    Object.assign(r, { statusLine: r.statusLine.replace("1.1", "1.0"), closes: true }),
  "HTTP/1.2 response": edited(/1\.1/, "1.2"),
  "short status": edited(/ \d/, " "),
  "not HTTP": (r) => Object.assign(r, { statusLine: "SSH-2.0-OpenSSH", closes: true }),
  "100 before the response": edited(/^/, "HTTP/1.1 100 Continue\r\n\r\n"),
  "103 before the response": (r) =>
    edited(
      /^/,
      "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n",
    )(Object.assign(r, { closes: true })),
  "response until the close": (r) => remove(Object.assign(r, { closes: true }), "Content-Length"),
  "chunked response": coded("chunked"),
  "response chunk extension": coded("chunked", (body) =>
    chunked(body, (length) => `${length.toString(16)};a=b`),
  ),
  "space after a response chunk size": coded("chunked", (body) =>
    chunked(body, (length) => `${length.toString(16)} `),
  ),
  "response trailer": coded("chunked", (body) => chunked(body, undefined, "0\r\nX-Sum: 1\r\n\r\n")),
  "invalid response chunk": coded("chunked", (body) => chunked(body, () => "zz")),
  "unknown response coding": coded("gzip, chunked"),
  "repeated response length": lengths("N", "N"),
  "conflicting response lengths": (r) => lengths("N", "1N")(Object.assign(r, { closes: true })),
  "invalid response length": (r) => lengths("Nx")(Object.assign(r, { closes: true })),
  "response with a length and chunks": framed(
    () => [
      ["Content-Length", "4"],
      ["Transfer-Encoding", "chunked"],
    ],
    chunked,
  ),
  "surplus after the response": (r) => Object.assign(r, { body: `${r.body}surplus`, closes: true }),
  "response cut in its body": (r) => [lengths("N")(r), cut(r)],
  "response cut in a chunk": (r) => [
    coded("chunked", (body) => chunked(body, undefined, ""))(r),
    cut(r),
  ],
  "response without its last chunk": (r) =>
    coded("chunked", (body) => chunked(body, undefined, ""))(Object.assign(r, { closes: true })),
  "response cut in its head": (r) =>
    Object.assign(r, { edit: (head: string) => head.slice(0, 25), body: "", closes: true }),
  "no response": (r) => Object.assign(r, { edit: () => "", body: "", closes: true }),
  "early response": (r) => Object.assign(r, { statusLine: "HTTP/1.1 413 Reason", early: true }),
};

export function generateCase(sites: readonly Site[], seed: number): Case {
  const random = new Random(seed);
  const traits: string[] = [];
  const maybe = <T>(probability: number, table: Traits<T>, subject: T) => {
    if (!random.chance(probability)) return;
    const name = random.pick(Object.keys(table));
    traits.push(name);
    table[name]!(subject, random);
  };
  const bodyOf = () => "0123456789".repeat(random.pick([0, 1, 1, 30, 30, 7000]));

  const site = random.pick(sites);
  const base = site.paths.length > 0 && random.chance(0.9) ? random.pick(site.paths).path : "";
  const path =
    [base.replace(/^\/$/, ""), ...random.several(1, () => random.pick(segments))].join("/") || "/";
  const method = random.pick([
    "GET",
    "GET",
    "GET",
    "HEAD",
    "POST",
    "POST",
    "PUT",
    "PATCH",
    "DELETE",
    "OPTIONS",
    "PROPFIND",
  ]);
  const body = method.startsWith("P") || random.chance(0.05) ? bodyOf() : "";
  const version = random.chance(0.15) ? "HTTP/2" : "HTTP/1.1";
  const request: Request = {
    method,
    target: encodeURI(path),
    version,
    headers: [["Host", site.host.replace("*", "www")]],
    body,
  };
  if (body || method.startsWith("P")) request.headers.push(["Content-Length", String(body.length)]);
  maybe(0.4, pathTraits, request);
  if (random.chance(0.25)) request.target += random.pick(queries);
  maybe(0.15, hostTraits, request);
  maybe(0.3, headerTraits, request);
  if (version !== "HTTP/2") maybe(0.45, http1Traits, request);

  const status = random.pick([
    200, 200, 200, 200, 201, 204, 206, 301, 304, 401, 404, 418, 500, 503, 599,
  ]);
  const content = status === 204 || status === 304 ? "" : bodyOf();
  const headers: Header[] = [
    ["Content-Type", "text/plain"],
    ["Content-Length", String(content.length)],
  ];
  const response: Response = {
    statusLine: `HTTP/1.1 ${status} Reason`,
    headers: status === 204 ? headers.slice(0, 1) : headers,
    body: content,
  };
  maybe(0.45, responseTraits, response);
  // nginx 1.22 takes an interim response to HEAD for the final one, and leaves its client waiting.
  if (request.method === "HEAD" && traits.some((trait) => trait.endsWith("before the response")))
    request.method = "GET";
  return { traits, request, response };
}
