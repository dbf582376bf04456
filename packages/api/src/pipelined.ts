type SourceItem<Item> =
  | { readonly kind: 'item'; readonly item: Item }
  | { readonly kind: 'end' }
  | { readonly kind: 'failed'; readonly error: unknown };

/**
 * Processes the items of a stream, at most two at a time, and yields the results in order: while the disk writes one
 * item, the processor prepares the next. A result never waits for an item that has not arrived, so a client may wait
 * for each answer before it sends the next item. The first item is processed alone, because a reason to refuse it
 * may apply to the whole stream.
 *
 * An item is taken only while fewer than two are being processed. When the source fails, the work fails or the
 * consumer stops reading, items in progress are finished first. After a failure of the source, their results are
 * still yielded.
 */
export async function* pipelined<Item, Result>(
  source: AsyncIterable<Item>,
  work: (item: Item) => Promise<Result>,
): AsyncGenerator<Result, void> {
  const items = source[Symbol.asyncIterator]();
  let earlier: Promise<Result> | undefined;
  let later: Promise<Result> | undefined;
  const begin = async (item: Item): Promise<Result> => work(item);
  try {
    const first = await arrivalOf(items);
    if (first.kind === 'failed') throw first.error;
    if (first.kind === 'end') return;
    yield await begin(first.item);

    let coming = arrivalOf(items);
    for (;;) {
      if (earlier !== undefined && (await firstToSettle(earlier, coming)) === 'earlier') {
        yield await earlier;
        earlier = undefined;
      }
      const arrival = await coming;
      if (arrival.kind === 'item') later = begin(arrival.item);
      if (earlier !== undefined) yield await earlier;
      if (arrival.kind === 'failed') throw arrival.error;
      if (arrival.kind === 'end') return;
      [earlier, later] = [later, undefined];
      coming = arrivalOf(items);
    }
  } finally {
    await Promise.allSettled([earlier, later]);
    // Not awaited: a source that waits for its next item notices the return only when that item arrives.
    void items.return?.().then(undefined, () => undefined);
  }
}

/** Never rejects, so it may stay unawaited. */
function arrivalOf<Item>(items: AsyncIterator<Item>): Promise<SourceItem<Item>> {
  return items.next().then(
    ({ done, value }): SourceItem<Item> => (done === true ? { kind: 'end' } : { kind: 'item', item: value as Item }),
    (error: unknown) => ({ kind: 'failed', error }),
  );
}

function firstToSettle(earlier: Promise<unknown>, coming: Promise<unknown>): Promise<'earlier' | 'coming'> {
  const settled = (): 'earlier' => 'earlier';
  return Promise.race([earlier.then(settled, settled), coming.then((): 'coming' => 'coming')]);
}
