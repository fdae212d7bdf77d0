// The port forwards that `kubun console` keeps open for the page.
import { FORWARDS_PATH, type Forward, type ForwardRequest } from "../../protocol.ts";
import { getJson, hasLocalSession, sendJson } from "./api.ts";
import { SharedState } from "./shared.ts";

export const forwards = new SharedState<readonly Forward[]>([]);

export async function loadForwards(): Promise<void> {
  if (hasLocalSession()) forwards.set(await getJson<Forward[]>(FORWARDS_PATH));
}

export async function startForward(request: ForwardRequest): Promise<Forward> {
  const forward = await sendJson<Forward>("POST", FORWARDS_PATH, request);
  await loadForwards();
  return forward;
}

export async function stopForward({ localPort }: Forward): Promise<void> {
  forwards.set(await getJson<Forward[]>(`${FORWARDS_PATH}/${localPort}`, { method: "DELETE" }));
}
