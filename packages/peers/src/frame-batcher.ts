/** The most bytes of items in one frame; a single item may be larger. Larger frames would delay small calls. */
const batchBytesMax = 256 * 1024;

/** Collects the items of one event loop turn, and sends them in as few frames as possible. */
export class FrameBatcher<Item> {
  readonly #send: (items: Item[]) => void;
  readonly #sizeOf: (item: Item) => number;
  readonly #soon: (run: () => void) => void;
  readonly #canFlush: () => boolean;
  #items: Item[] = [];
  #scheduled = false;

  /**
   * @param soon calls its argument after this turn of the event loop
   * @param canFlush items wait while it returns false. Call `flush` once it returns true
   */
  constructor(
    sizeOf: (item: Item) => number,
    send: (items: Item[]) => void,
    soon: (run: () => void) => void,
    canFlush: () => boolean,
  ) {
    this.#sizeOf = sizeOf;
    this.#send = send;
    this.#soon = soon;
    this.#canFlush = canFlush;
  }

  add(item: Item): void {
    this.#items.push(item);
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#soon(() => {
      this.#scheduled = false;
      this.flush();
    });
  }

  flush(): void {
    while (this.#items.length > 0 && this.#canFlush()) this.#send(this.#nextFrame());
  }

  /** Removes the items of the next frame: as many as fit, and at least one. */
  #nextFrame(): Item[] {
    let bytes = 0;
    const tooMany = this.#items.findIndex((item) => (bytes += this.#sizeOf(item)) > batchBytesMax);
    return this.#items.splice(0, tooMany === -1 ? this.#items.length : Math.max(1, tooMany));
  }
}
