// The files of a base image as a list, for a build by a user who cannot read the runtime's layers.
import type { ImageFile } from "../../rpc/gen/kubun/runtime/images_pb.ts";
import { bytesOf, toByteString } from "../images/bytes.ts";
import { MergedLayers, statOf } from "../images/merged-layers.ts";
import { filesOfDirs, USER_DATABASE_FILES } from "./base-files.ts";
import type { FileInfo, ImageFiles } from "./image-root.ts";
import { namesIn } from "./layer.ts";

type ListedFile = Omit<ImageFile, "$typeName">;

/** The size limit of a user or group database in the list, in bytes. */
const MAX_CONTENT = 4 << 20;

/**
 * Yields every file in the merged (overlay) view of unpacked layers. `layers` are directories,
 * topmost first.
 */
export function* listFiles(layers: readonly string[], directory = ""): Generator<ListedFile> {
  const [files, merged] = [filesOfDirs(layers), new MergedLayers(layers)];
  // Collect the names of all layers. `merged.find` then drops those that a whiteout or an opaque
  // directory hides.
  const candidates = layers
    .map((layer) => toByteString(layer) + directory)
    .filter((path) => statOf(path)?.isDirectory());
  for (const name of new Set(candidates.flatMap(namesIn))) {
    const path = `${directory}/${name}`;
    const stats = merged.find(path)?.stats;
    if (stats === undefined || stats.isSocket()) continue;
    const { type, mode, uid, gid, mtime, linkname = "" } = files.find(path)!;
    const content =
      USER_DATABASE_FILES.test(path) && stats.size <= MAX_CONTENT ? files.read(path) : undefined;
    yield {
      path: bytesOf(path),
      type,
      mode,
      uid,
      gid,
      mtime,
      linkname: bytesOf(linkname),
      content,
    };
    if (type === "directory") yield* listFiles(layers, path);
  }
}

/** Converts the result of `listFiles` back to ImageFiles. */
export function filesOfList(list: readonly ListedFile[]): ImageFiles {
  const byPath = new Map(list.map((file) => [toByteString(file.path), file]));
  return {
    find(path) {
      const file = byPath.get(path);
      if (file === undefined) return undefined;
      const { type, mode, uid, gid, mtime, linkname } = file;
      return {
        type: type as FileInfo["type"],
        mode,
        uid,
        gid,
        mtime,
        linkname: type === "symlink" ? toByteString(linkname) : undefined,
      };
    },
    read(path) {
      const content = byPath.get(path)?.content;
      return content && Buffer.from(content);
    },
  };
}
