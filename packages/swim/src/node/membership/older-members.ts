import { EngramError, type ClusterId, type NodeId } from '@engram/kernel';
import { batchTopic } from '../../core/broadcasts/batch.js';
import type { Member, MemberChange, SwimCore } from '../../core/index.js';
import { isReachable } from '../../core/membership/claims.js';
import { decodePacket, isFrameOfEarlierRelease, packetHeader } from '../../core/transport/codec.js';
import type { CallDriver } from '../requests/call-driver.js';

export interface OlderMemberParts {
  readonly cluster: ClusterId;
  readonly core: Pick<SwimCore, 'member' | 'options'>;
  readonly call: CallDriver['call'];
  /** Called once for each process that is refused, and again if it returns from the dead. */
  readonly onFound: (member: Member, refusal: EngramError) => void;
}

/** What is known of the release of one process. */
interface Finding {
  readonly member: Member;
  readonly isOlder: boolean;
  /** Rejects if the process does not respond. */
  readonly question: Promise<void>;
}

const ignore = (): void => undefined;

/**
 * Finds the members of releases 0.2.0 to 0.5.0, to which this node sends nothing. No packet names its release, but only
 * those members take requests and have no handler for broadcasts. They stay in the view: were they dropped, each side
 * would take the other for dead, and go on as a cluster of its own.
 */
export class OlderMembers {
  readonly #parts: OlderMemberParts;
  readonly #findings = new Map<NodeId, Finding>();

  constructor(parts: OlderMemberParts) {
    this.#parts = parts;
  }

  has(name: NodeId): boolean {
    return this.#findingOf(name)?.isOlder === true;
  }

  /** The error of a request or a message to this member. Undefined unless it is older. */
  refusalOf(name: NodeId): EngramError | undefined {
    const finding = this.#findingOf(name);
    return finding?.isOlder ? refusal(finding.member) : undefined;
  }

  /** Must be called after the core has handled a frame. Asks its sender, unless the frame shows this release. */
  seeFrame(bytes: Uint8Array): void {
    if (!isFrameOfEarlierRelease(bytes)) return;
    const { cluster, core } = this.#parts;
    const outcome = decodePacket(bytes, packetHeader(cluster), 'stream', core.options);
    const member = outcome.kind === 'packet' ? core.member(outcome.packet.from.id) : undefined;
    if (member) this.#ask(member).catch(ignore);
  }

  /** Rejects if the member does not respond. */
  async isOlder(name: NodeId): Promise<boolean> {
    const member = this.#parts.core.member(name);
    if (!member) throw new EngramError('unavailable', `${name} is not a member`);
    await this.#ask(member);
    return this.has(name);
  }

  /** Calls the handler of broadcasts of a member, and notices if it has none. */
  async call(to: NodeId, bytes: Uint8Array, isRare = false): Promise<Uint8Array> {
    const { core, call } = this.#parts;
    const member = core.member(to);
    const timeoutMs = core.options.streamTimeoutMs;
    try {
      return await call(to, bytes, { topic: batchTopic, timeoutMs, signal: undefined, isRare });
    } catch (error) {
      if (member && (error as EngramError).code === 'route_not_found') this.#found(member);
      throw error;
    }
  }

  /** Waits for the open questions. Rejects if a running member is older. */
  async check(): Promise<void> {
    await Promise.allSettled([...this.#findings.values()].map(({ question }) => question));
    const older = [...this.#findings.keys()].find((name) => this.has(name));
    if (older !== undefined) throw this.refusalOf(older);
  }

  memberChanged({ kind, member }: MemberChange): void {
    const finding = this.#findings.get(member.id);
    if (finding && (kind === 'member-forgotten' || !isSameProcess(finding.member, member)))
      this.#findings.delete(member.id);
  }

  #findingOf(name: NodeId): Finding | undefined {
    const finding = this.#findings.get(name);
    return finding && isSameProcess(finding.member, this.#parts.core.member(name)) ? finding : undefined;
  }

  /** Asks each process once. One that has not responded is asked again the next time. */
  #ask(member: Member): Promise<void> {
    const known = this.#findingOf(member.id);
    if (known) return known.question;
    const question = this.call(member.id, new Uint8Array(0), true).then(ignore, (error: EngramError) => {
      // A program that drives the core itself takes no requests.
      if (this.has(member.id) || error.code === 'precondition_failed') return;
      if (this.#findings.get(member.id)?.question === question) this.#findings.delete(member.id);
      throw error;
    });
    this.#findings.set(member.id, { member, isOlder: false, question });
    return question;
  }

  #found(member: Member): void {
    if (!isSameProcess(member, this.#parts.core.member(member.id)) || this.has(member.id)) return;
    this.#findings.set(member.id, { member, isOlder: true, question: Promise.resolve() });
    this.#parts.onFound(member, refusal(member));
  }
}

/** Two starts within a second share a generation, so an end or another address counts too. */
function isSameProcess({ generation, address }: Member, now: Member | undefined): boolean {
  return now !== undefined && isReachable(now) && now.generation === generation && now.address === address;
}

function refusal({ id, address }: Member): EngramError {
  return new EngramError(
    'precondition_failed',
    `${id} at ${address} runs @engram/swim 0.5.0 or earlier, and this release works only beside 0.6.0 and later`,
    {
      hint: 'Upgrade in steps, through 0.6.0 or 0.7.0, or stop all members and start the new release on each.',
      details: { member: id, mayHaveRun: false },
    },
  );
}
