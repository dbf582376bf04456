const keysMin = 100_000;
const keysMax = 4_000_000;

/**
 * Remembers the partitions of keys, because the hash costs more than the lookup. A state machine that selects with `holds` asks for
 * all its keys once for each partition. A smaller cache would never hit, so it grows to twice the longest such scan.
 *
 * @returns A function that takes a key, and how many keys its scan has asked for so far.
 */
export function cachedPartitions(partitionOf: (key: string) => number): (key: string, scanned?: number) => number {
  const known = new Map<string, number>();
  let capacity = keysMin;
  return (key, scanned = 0) => {
    if (2 * scanned > capacity) capacity = Math.min(2 * scanned, keysMax);
    let partition = known.get(key);
    if (partition !== undefined) return partition;
    partition = partitionOf(key);
    if (known.size >= capacity) known.clear();
    known.set(key, partition);
    return partition;
  };
}
