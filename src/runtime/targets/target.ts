import type { BaseImage, ExportedImage, LayerFile } from "../build/archive.ts";
import type { Credentials } from "../images/authorizer.ts";
import type { Transfer } from "../images/transfers.ts";
import type { SizedReplacement } from "../model/replaced-image.ts";

export interface ListedImage {
  id: string;
  names: string[];
  /** The size in bytes. */
  size: number;
  /** Set by the embedded runtime if another image took its last name. */
  replaced?: SizedReplacement | undefined;
}

export interface FoundImage {
  id: string;
  /** The ID of the original if this image is an exported copy, and otherwise the same as `id`. */
  origin: string;
  architecture?: string;
}

/** Registry credentials. */
export type Login = Omit<Credentials, "auth">;

export interface ExportOptions {
  /** The output directory for layers. */
  dir: string;
  /** Remembers the layers that are in `dir`, so that a later export need not write them again. */
  cache?: Map<string, LayerFile>;
}

/** The operations on a node's images, which also work from another machine. */
export interface NodeImages extends AsyncDisposable {
  /** Imports all images of an archive; `names` replaces the names they have. Returns the names. */
  import(file: string, names: readonly string[]): Promise<string[]>;
  list(): Promise<ListedImage[]>;
  find(name: string): Promise<FoundImage | undefined>;
  /** The diff IDs of the layers that an archive may lack. Undefined if it must have them all. */
  layers(): Promise<string[] | undefined>;
  /** Removes an image. Returns false if it does not exist. */
  remove(name: string): Promise<boolean>;
  /** The IDs of the images that can be removed and that no container, running or exited, uses. */
  unused(): Promise<string[]>;
  /** Pulls an image unless it is present. Either way, the kubelet no longer collects it. */
  pull(name: string, login?: Login): Promise<void>;
  /** The pulls and imports under way, where the runtime reports them. */
  transfers(): Promise<Transfer[]>;
}

/** The images of a node on this machine, in whichever runtime it uses. */
export interface ImageTarget extends NodeImages {
  /** Returns an image as a base for FROM. `scratch` is a temporary directory. */
  base(name: string, scratch: string): Promise<BaseImage>;
  export(name: string, options: ExportOptions): Promise<ExportedImage>;
  /** Bytes of the layers that only replaced images have. */
  replacedSize(): Promise<number>;
}
