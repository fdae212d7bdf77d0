// Describes a failed image pull as upstream does. Pure.
import { Code, RpcError } from "../../rpc/model/types.ts";
import { formatRpcError } from "../cri/client.ts";

/** The waiting reasons that a runtime selects by starting its error with them. */
const causes: Readonly<Record<string, string>> = {
  RegistryUnavailable: "the registry is unavailable",
  SignatureValidationFailed: "the signature validation failed",
};

/** The waiting reasons of a container whose last pull has failed. */
export const pullFailureReasons: readonly string[] = ["ErrImagePull", ...Object.keys(causes)];

export interface PullFailure {
  reason: string;
  /** For the container's status. */
  message: string;
  /** What the runtime has said, for the Event. */
  text: string;
}

function textOf(error: unknown): string {
  if (error instanceof RpcError && error.code === Code.Unknown) return error.message;
  if (!(error instanceof AggregateError)) return formatRpcError(error);
  const texts = [...new Set(error.errors.map(textOf))];
  return texts.length === 1 ? texts[0]! : `[${texts.join(", ")}]`;
}

/** @param error an AggregateError has the failure with each credential */
export function describePullFailure(image: string, error: unknown): PullFailure {
  const text = textOf(error);
  const reason = Object.keys(causes).find((name) => text.startsWith(name));
  if (!reason) return { reason: "ErrImagePull", message: text, text };
  const details = text.slice(reason.length);
  const message = `image pull failed for ${image} because ${causes[reason]}${details}`;
  return { reason, message, text };
}
