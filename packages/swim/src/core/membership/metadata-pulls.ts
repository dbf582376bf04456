import { plusMs, type Instant, type NodeId } from '@engram/kernel';
import { isReachable } from './claims.js';
import { encodeMessage } from '../transport/codec.js';
import { Deadlines } from '../deadlines.js';
import type { Metadata } from './member.js';
import type { MemberRecord } from './member-table.js';
import { isMetadataOf } from './metadata.js';
import type { StreamId } from '../messages.js';
import type { OpenStreams } from '../transport/open-streams.js';
import type { PacketWriter } from '../transport/packet-writer.js';
import type { VersionedMembers } from './versioned-members.js';
import type { SwimContext } from '../swim-context.js';
import type { WireMessage } from '../transport/wire.js';

const metadataPullsMax = 8;

/** Fetches metadata that is too large for gossip from its owner. Gossip carries the hash. */
export class MetadataPulls {
  readonly #context: SwimContext;
  readonly #roster: VersionedMembers;
  readonly #writer: PacketWriter;
  readonly #streams: OpenStreams;
  readonly #wanted = new Deadlines<NodeId>();

  constructor(context: SwimContext, roster: VersionedMembers, writer: PacketWriter, streams: OpenStreams) {
    this.#context = context;
    this.#roster = roster;
    this.#writer = writer;
    this.#streams = streams;
  }

  get nextDeadline(): Instant | undefined {
    return this.#wanted.next;
  }

  /**
   * All members learn of new metadata at the same time. Random delays spread the pulls, so that the owner can serve
   * them. A further update does not postpone the pull.
   */
  soon(id: NodeId, now: Instant): void {
    this.#wanted.setIfEarlier(
      id,
      plusMs(
        now,
        this.#context.random.float() * this.#context.options.gossipMs * Math.max(1, this.#roster.reachableCount / 16),
      ),
    );
  }

  due(now: Instant): void {
    for (const id of this.#wanted.due(now)) this.#pull(id, now);
  }

  delete(id: NodeId): void {
    this.#wanted.delete(id);
  }

  clear(): void {
    this.#wanted.clear();
  }

  /**
   * Handles the owner's answer. An owner that updates faster than gossip spreads never returns the announced version,
   * so another one is shown while the pulls go on.
   */
  pulled(id: NodeId, { generation, version, bytes }: Omit<Extract<WireMessage, { kind: 'metadata' }>, 'kind'>): void {
    const record = this.#roster.get(id);
    if (!isWanted(record) || generation !== record.member.generation) return;
    const { metadata: announced } = record.member;
    const value = { version, bytesLength: bytes.length, bytes };
    if (version <= (announced.last?.version ?? 0) && version !== announced.version) return;
    if (version !== announced.version) return this.#update(record, { ...announced, last: value });
    if (!isMetadataOf(bytes, record.metadataHash)) return;
    this.#wanted.delete(id);
    this.#update(record, value);
  }

  /** Sends this node's own metadata to a member that asks for it. */
  serve(stream: StreamId, pull: { readonly generation: number; readonly version: number }): void {
    const { generation, metadata } = this.#roster.self.member;
    const has = pull.generation === generation && pull.version <= metadata.version && metadata.bytes;
    if (!has) return this.#context.emit({ kind: 'close-stream', stream });
    this.#writer.sendFrame(stream, [
      encodeMessage({ kind: 'metadata', generation, version: metadata.version, bytes: metadata.bytes }),
    ]);
  }

  #update(record: MemberRecord, metadata: Metadata): void {
    this.#roster.put('member-updated', { ...record, member: { ...record.member, metadata } });
  }

  #pull(id: NodeId, now: Instant): void {
    const record = this.#roster.get(id);
    if (!isWanted(record) || !isReachable(record.member)) return;
    if (record.member.metadata.bytesLength > this.#context.options.metadataBytesMax) return;
    this.#wanted.set(id, plusMs(now, (2 + 4 * this.#context.random.float()) * this.#context.options.periodMs));
    if (this.#streams.count('metadata') >= metadataPullsMax) return;
    const pull = encodeMessage({
      kind: 'metadata-pull',
      generation: record.member.generation,
      version: record.member.metadata.version,
    });
    this.#streams.open({ purpose: 'metadata', to: record.member.address, id }, [pull], now);
  }
}

/** True if the hash is known and the value is not. */
function isWanted(record: MemberRecord | undefined): record is MemberRecord & { readonly metadataHash: Uint8Array } {
  return record?.metadataHash !== undefined && record.member.metadata.bytes === undefined;
}
