// Which nodes have each volume, or may have it (upstream's actual state of the world). An entry
// begins before its VolumeAttachment is created, and outlasts the PV.

interface Holding {
  /** The volume's unique name. */
  readonly volume: string;
  readonly node: string;
}

export class Holders {
  readonly #byAttachment = new Map<string, Holding>();
  /** The names of attachments, by volume. */
  readonly #byVolume = new Map<string, Set<string>>();
  /** The nodes that have asked for a volume that another holds. */
  readonly #waiting = new Map<string, Set<string>>();

  add(attachment: string, holding: Holding): void {
    this.#byAttachment.set(attachment, holding);
    this.#byVolume.getOrInsertComputed(holding.volume, () => new Set()).add(attachment);
  }

  /** @returns the nodes that waited for the volume */
  remove(attachment: string): string[] {
    const volume = this.volumeOf(attachment);
    if (volume === undefined) return [];
    this.#byAttachment.delete(attachment);
    const names = this.#byVolume.get(volume)!;
    names.delete(attachment);
    if (names.size === 0) this.#byVolume.delete(volume);
    const waiting = [...(this.#waiting.get(volume) ?? [])];
    this.#waiting.delete(volume);
    return waiting;
  }

  volumeOf(attachment: string): string | undefined {
    return this.#byAttachment.get(attachment)?.volume;
  }

  /** The other nodes that hold a volume. If there is one, `remove` will return `node`. */
  blocking(volume: string, node: string): string[] {
    const names = [...(this.#byVolume.get(volume) ?? [])];
    const others = names
      .map((name) => this.#byAttachment.get(name)!.node)
      .filter((holder) => holder !== node);
    if (others.length > 0) this.#waiting.getOrInsertComputed(volume, () => new Set()).add(node);
    return others;
  }
}
