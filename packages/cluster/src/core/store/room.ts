/** Whether a write fits into its partition, and what gives way to it. Every replica decides that, so these rules belong to the format. */
import { isEvictable, nameOf } from './name-usage.js';
import { rowOverheadBytes, type Binary, type Rows, type RowView } from './rows.js';
import { binaryIn } from './value-column.js';

/** Makes room to replace a row, and returns whether it has. If it has not, nothing has changed. */
export type MakeRoom = (key: Binary, value: Binary, present: RowView | undefined) => boolean;

/** A name grows only while this part of its own size stays free. So the largest stops first, and its new keys before its present ones. */
const freePart = { newKey: 1 / 8, presentKey: 1 / 64 };
/** The part of a partition that caches keep against other writes. */
const cachesPart = 1 / 32;
/** Locks and schedules get this much even in a store that is beyond its bound. */
const grantedBytes = 16 * 1024;
const grantedNames = new Set(['engram:locks', 'engram:schedules']);

const bytesOf = (key: Binary, value: RowView['value'] | undefined): number =>
  value === undefined ? 0 : rowOverheadBytes + key.length + value.length;

/** How far locks and schedules may have taken a partition beyond its share. */
export function grantedBytesOf({ usage }: Rows): number {
  return [...grantedNames].reduce((sum, name) => sum + Math.min(usage.lasting.get(name) ?? 0, grantedBytes), 0);
}

/** The rule of format 4, and of a restore into the reserve. */
export function firstComeRoom(roomBytes: number): MakeRoom {
  return (key, value, present) => {
    const growth = bytesOf(key, value) - bytesOf(key, present?.value);
    if (growth > 0 && growth > roomBytes) return false;
    roomBytes -= growth;
    return true;
  };
}

export function sharedRoom(rows: Rows, shareBytes: number): MakeRoom {
  const { usage } = rows;
  const cachesBytes = shareBytes * cachesPart;
  return (key, value, present) => {
    const [bytes, replaced] = [bytesOf(key, value), bytesOf(key, present?.value)];
    if (bytes <= replaced) return true;
    const name = nameOf(key);
    // These leave out the row that is replaced.
    const replacedEvictable = present && isEvictable(binaryIn(present.value)) ? replaced : 0;
    const lasting = (usage.lasting.get(name) ?? 0) - (replaced - replacedEvictable);
    const evictable = Math.max(usage.evictableBytes - cachesBytes, usage.evictableBytesOf(name)) - replacedEvictable;
    const free = shareBytes - rows.bytes + replaced;
    if (free + evictable - bytes < lasting * (present ? freePart.presentKey : freePart.newKey))
      return grantedNames.has(name) && lasting + bytes <= grantedBytes;
    if (bytes <= free) return true;
    rows.delete(key);
    while (rows.bytes + bytes > shareBytes)
      rows.delete(usage.oldestOf(usage.evictableBytes > cachesBytes ? usage.largestCache : name));
    return true;
  };
}
