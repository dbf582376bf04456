import { EngramError } from '@engram/kernel';
import { lsn } from '@engram/replication';
import type { ReplicaRecord } from '@engram/replication/core';

/**
 * A replica record, encoded as one JSON array of whole numbers that starts with the version. Every frame in the state
 * store has a checksum, so decoding only checks whether this release can read the record.
 *
 * ```text
 * [1, partition, promised, seq, lsn, [[epoch, firstSeq] …],
 *  [[epoch, from, to, originalEpoch, originalSeq, lsn] …], [[epoch, from, to, at] …], [[since, replicas]?]?, [offered away, like set aside]?,
 *  awaitsEntries as 0 or 1?, refillTo?, [[after, to, epoch] of the awaited entries]?]
 * ```
 *
 * A release ignores the trailing fields that it does not know.
 */
const version = 1;

export function encodeReplicaRecord({
  partition,
  promised,
  seq,
  lsn: at,
  lineage,
  setAside,
  takenUp,
  provisional,
  offeredAway,
  awaitsEntries,
  refillTo,
  awaited,
}: ReplicaRecord): Uint8Array {
  const mark = provisional ? [[provisional.since, provisional.replicas]] : [];
  const optional = [
    mark,
    offeredAway?.map(rangeToRow) ?? [],
    awaitsEntries ? 1 : 0,
    refillTo ?? 0,
    awaited && [[awaited.after, awaited.to, awaited.epoch]],
  ];
  const needed = [provisional, offeredAway, awaitsEntries, refillTo, awaited].findLastIndex(Boolean) + 1;
  return Buffer.from(
    JSON.stringify([
      version,
      partition,
      promised,
      seq,
      at,
      lineage.map(({ epoch, firstSeq }) => [epoch, firstSeq]),
      setAside.map(rangeToRow),
      takenUp.map(({ epoch, from, to, at: place }) => [epoch, from, to, place]),
      ...optional.slice(0, needed),
    ]),
  );
}

/** @param name Name of the record in the state store. @throws EngramError `store_damaged` with that name */
export function decodeReplicaRecord(bytes: Uint8Array, name: string): ReplicaRecord {
  const fields = parsed(bytes, name);
  if (fields[0] !== version)
    throw damaged(name, `is in version ${String(fields[0])}; this release reads version ${version}`);
  const [, partition, promised, seq, at, lineage, setAside, takenUp, ...optional] = fields;
  const [provisional = [], away = [], awaits, refillTo = 0, awaitedRows = []] = optional;
  const number = (value: unknown): number => {
    if (!Number.isSafeInteger(value) || (value as number) < 0)
      throw damaged(name, 'has a field that should be a whole number');
    return value as number;
  };
  const rows = (value: unknown, width: number): number[][] => {
    if (!Array.isArray(value)) throw damaged(name, 'has a field that should be a list');
    return value.map((row: unknown) => {
      if (!Array.isArray(row) || row.length !== width) throw damaged(name, `has a row that is not ${width} numbers`);
      return row.map(number);
    });
  };
  const [mark] = rows(provisional, 2);
  const [awaited] = rows(awaitedRows, 3);
  const offeredAway = rows(away, 6).map(rangeOfRow);
  return {
    partition: number(partition),
    promised: number(promised),
    seq: number(seq),
    lsn: lsn(number(at)),
    lineage: rows(lineage, 2).map(([epoch, firstSeq]) => ({ epoch: epoch!, firstSeq: firstSeq! })),
    setAside: rows(setAside, 6).map(rangeOfRow),
    takenUp: rows(takenUp, 4).map(([epoch, from, to, place]) => ({ epoch: epoch!, from: from!, to: to!, at: place! })),
    ...(mark && { provisional: { since: mark[0]!, replicas: mark[1]! } }),
    ...(offeredAway.length > 0 && { offeredAway }),
    ...(awaits === 1 && { awaitsEntries: true }),
    ...(awaited && { awaited: { after: awaited[0]!, to: awaited[1]!, epoch: awaited[2]! } }),
    ...(refillTo !== 0 && { refillTo: number(refillTo) }),
  };
}

type Range = ReplicaRecord['setAside'][number];

function rangeToRow({ epoch, from, to, original, lsn: first }: Range): number[] {
  return [epoch, from, to, original.epoch, original.seq, first];
}

function rangeOfRow([epoch, from, to, originalEpoch, originalSeq, first]: number[]): Range {
  return {
    epoch: epoch!,
    from: from!,
    to: to!,
    original: { epoch: originalEpoch!, seq: originalSeq! },
    lsn: lsn(first!),
  };
}

function parsed(bytes: Uint8Array, name: string): readonly unknown[] {
  let value: unknown;
  try {
    value = JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('utf8'));
  } catch (cause) {
    throw damaged(name, 'cannot be decoded', cause);
  }
  if (!Array.isArray(value)) throw damaged(name, 'is not a list of fields');
  return value;
}

export function damaged(name: string, complaint: string, cause?: unknown): EngramError {
  return new EngramError('store_damaged', `${name} ${complaint}`, {
    hint: rebuildHint,
    ...(cause === undefined ? {} : { cause }),
    details: { record: name },
  });
}

/** A replica that lost a promise must not count as the one that made it. A new storage id ensures that. */
export const rebuildHint =
  'Move the data directory away and start the node with an empty one, under the same node id: it gets a new storage id, and the other nodes send it its copies again. Data that only this node had can be exported from the directory that was moved away: docs/operations/lost-disk.md.';
