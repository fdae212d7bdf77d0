// NOTIFICATION and ROUTE-REFRESH (RFC 4271 section 4.5, RFC 2918).

import { copyBytes } from "../../../platform/bytes.ts";
import { afiOf, type Family, familyOf, UNICAST } from "../model/family.ts";
import { BgpError, Code, type Notification } from "../model/notification.ts";
import { frame, MessageType } from "./frame.ts";

export const decodeNotification = (body: Uint8Array): Notification => ({
  code: body[0]!,
  subcode: body[1]!,
  data: copyBytes(body, 2),
});

export const encodeNotification = ({ code, subcode, data }: Notification): Uint8Array =>
  frame(MessageType.notification, Uint8Array.from([code, subcode, ...data]));

/** Returns undefined for an unsupported family, or for another subtype (RFC 7313). */
export function decodeRouteRefresh(body: Uint8Array): Family | undefined {
  if (body.length !== 4) throw new BgpError(Code.refresh, 1, frame(MessageType.routeRefresh, body));
  return body[2] === 0 ? familyOf((body[0]! << 8) | body[1]!, body[3]!) : undefined;
}

export const encodeRouteRefresh = (family: Family): Uint8Array =>
  frame(MessageType.routeRefresh, Uint8Array.of(0, afiOf[family], 0, UNICAST));
