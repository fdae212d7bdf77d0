/** A binary heap that can also delete arbitrary items. */
export class Heap<T> {
  readonly #less: (a: T, b: T) => boolean;
  readonly #items: T[] = [];
  readonly #indexes = new Map<T, number>();

  /** `less(a, b)` returns whether `a` is popped before `b`. */
  constructor(less: (a: T, b: T) => boolean) {
    this.#less = less;
  }

  get size(): number {
    return this.#items.length;
  }
  peek(): T | undefined {
    return this.#items[0];
  }
  has(item: T): boolean {
    return this.#indexes.has(item);
  }

  push(item: T): void {
    this.#siftUp(this.#items.length, item);
  }

  pop(): T | undefined {
    const first = this.#items[0];
    if (first !== undefined) this.delete(first);
    return first;
  }

  delete(item: T): boolean {
    const index = this.#indexes.get(item);
    if (index === undefined) return false;
    this.#indexes.delete(item);
    const last = this.#items.pop()!;
    if (last === item) return true;
    const parent = this.#items[(index - 1) >> 1];
    if (index > 0 && this.#less(last, parent!)) this.#siftUp(index, last);
    else this.#siftDown(index, last);
    return true;
  }

  #set(index: number, item: T): void {
    this.#items[index] = item;
    this.#indexes.set(item, index);
  }

  #siftUp(index: number, item: T): void {
    while (index > 0) {
      const parent = (index - 1) >> 1;
      const parentItem = this.#items[parent]!;
      if (!this.#less(item, parentItem)) break;
      this.#set(index, parentItem);
      index = parent;
    }
    this.#set(index, item);
  }

  #siftDown(index: number, item: T): void {
    const { length } = this.#items;
    for (let next = 2 * index + 1; next < length; next = 2 * index + 1) {
      if (next + 1 < length && this.#less(this.#items[next + 1]!, this.#items[next]!)) next++;
      const childItem = this.#items[next]!;
      if (!this.#less(childItem, item)) break;
      this.#set(index, childItem);
      index = next;
    }
    this.#set(index, item);
  }
}
