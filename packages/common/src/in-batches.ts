/** Calls `work` for each item, `size` at a time. After an error, it starts no more, and waits for those under way. */
export async function inBatches<Item, Result>(
  items: readonly Item[],
  size: number,
  work: (item: Item, index: number) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += size) {
    const calls = items.slice(at, at + size).map((item, index) => work(item, at + index));
    await Promise.allSettled(calls);
    results.push(...(await Promise.all(calls)));
  }
  return results;
}
