// The paths of the kubelet API, and the methods that each takes.

import { HttpError } from "./http.ts";

export interface RequestPath {
  url: URL;
  /** The first segment. */
  route: string;
  /** The other segments, decoded. */
  parts: string[];
}

export function parsePath(path: string): RequestPath {
  try {
    const url = new URL(path, "https://kubelet");
    const [route = "", ...parts] = url.pathname.split("/").filter(Boolean).map(decodeURIComponent);
    return { url, route, parts };
  } catch (cause) {
    throw new HttpError(400, "400 Bad Request", { cause });
  }
}

interface Shape {
  /** A request is authorized by its method, so a route that reads or runs something serves no other. */
  methods?: readonly string[];
  /** How many segments may follow the route. A pod's UID is optional. */
  lengths?: readonly number[];
}

const READ = ["GET", "HEAD"];
const STREAM = ["GET", "POST"];

const shapes: ReadonlyMap<string, Shape> = new Map<string, Shape>([
  ["attach", { methods: STREAM, lengths: [3, 4] }],
  ["configz", { lengths: [0] }],
  ["containerLogs", { methods: READ, lengths: [3] }],
  ["exec", { methods: STREAM, lengths: [3, 4] }],
  ["flows", { methods: READ }],
  ["healthz", { lengths: [0, 1] }],
  ["logs", { methods: READ }],
  ["pods", { methods: READ, lengths: [0] }],
  ["portForward", { methods: STREAM, lengths: [2, 3] }],
  ["run", { methods: ["POST"], lengths: [3, 4] }],
  ["runningpods", { methods: READ, lengths: [0] }],
  ["sockets", { methods: READ }],
  ["stats", { methods: [...READ, "POST"] }],
]);

/** Throws HttpError 404 or 405. */
export function checkShape(method: string, { route, parts }: RequestPath): void {
  const { methods, lengths } = shapes.get(route) ?? {};
  if (lengths?.includes(parts.length) === false) throw new HttpError(404, "404: Page Not Found");
  if (methods?.includes(method) === false) throw new HttpError(405, "405: Method Not Allowed");
}
