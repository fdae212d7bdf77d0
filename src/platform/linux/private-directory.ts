import { chmodSync, lstatSync, mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { Place } from "./inside.ts";

/** Creates a directory that only its owner can enter, or closes one that an earlier version left open. */
export function makePrivateDirectory(path: string): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o711 });
  mkdirSync(path, { recursive: true, mode: 0o700 });
  // A link is the user's way to put it on another disk, whose permissions stay the user's choice.
  if (lstatSync(path).isSymbolicLink()) return;
  using place = new Place(path);
  chmodSync(place.path, 0o700);
}
