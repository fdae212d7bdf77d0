// Turns a Status into an HTTP error response.
import { goEscaped } from "../../api/codec/go-json.ts";
import { mediaTypes, negotiate } from "../../api/codec/media.ts";
import { resourceKinds } from "../../api/kinds/mod.ts";
import { allFormats } from "../../api/kinds/model/kind.ts";
import type { Status } from "../../api/status.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { unknownPath } from "../verbs/served.ts";
import { encoderOf, wantsPretty } from "./encode.ts";
import type { Incoming } from "./incoming.ts";
import { Reply, textReply } from "./reply.ts";
import type { RequestInfo } from "./request-state.ts";

/**
 * Whether a path is in a built-in API group. Upstream's 404 for an unknown path is a Status there,
 * and plain text elsewhere.
 */
function isBuiltIn(path: string): boolean {
  const [, root, group] = path.split("/");
  return root === "api" || (root === "apis" && resourceKinds.some((kind) => kind.group === group));
}

/** A Status as compact JSON. */
export class ErrorReply extends Reply {
  readonly apiStatus: Status;

  constructor(code: number, fields: Reply["headerFields"], status: Status) {
    super(code, fields, `${goEscaped(stringifyJson(status))}\n`);
    this.apiStatus = status;
  }

  /** Returns the Status in the format that the client asked for. */
  async inNegotiatedFormat(incoming: Incoming, { path, query }: RequestInfo): Promise<Reply> {
    const { code, headerFields } = this;
    if (code === 404 && !isBuiltIn(path) && this.apiStatus.message === unknownPath().message)
      return textReply(404, "404 page not found\n");
    const { format = "json", pretty = true } =
      negotiate(incoming.header("accept"), { formats: allFormats }) ?? {};
    if (format !== "json")
      return new Reply(
        code,
        { ...headerFields, "content-type": mediaTypes[format] },
        (await encoderOf(format)).object(this.apiStatus),
      );
    return pretty || wantsPretty(incoming, query)
      ? new Reply(code, headerFields, goEscaped(stringifyJson(this.apiStatus, 2)))
      : this;
  }
}
