/** Asks nodes for what only they know. Gossiping these values would keep an idle cluster busy. */
import { statfs } from 'node:fs/promises';
import { RequestStreams, type PlacementView } from '@engram/cluster/internal/node';
import type { OpenedNode } from '@engram/engine/internal/open-node';
import type { NodeId } from '@engram/kernel';
import { backgroundClock, within } from '@engram/kernel/internal/node';
import type { Static } from 'typebox';
import type * as schemas from '@engram/contract/schemas/cluster';

type NodeReport = Static<typeof schemas.NodeReport>;

const method = 'NodeReport';
const timeoutMs = 2_000;

export class NodeReports {
  readonly #node: OpenedNode;
  readonly #placement: PlacementView;
  #streams: RequestStreams | undefined;
  /** Requests share the question that is under way, so a hung disk or peer has only one waiting. */
  readonly #pending = new Map<NodeId, Promise<NodeReport>>();

  constructor(node: OpenedNode, placement: PlacementView) {
    this.#node = node;
    this.#placement = placement;
    node.replicated?.answerCall(method, async () => {
      const response = Buffer.from(JSON.stringify(await this.of(node.engine.nodeId)));
      return { outcome: 'answered', response, metadata: undefined };
    });
  }

  /** Empty if the node does not respond in time. */
  async of(id: NodeId): Promise<NodeReport> {
    const report =
      this.#pending.get(id) ??
      (id === this.#node.engine.nodeId ? this.#own() : this.#ask(id))
        .catch(() => ({}))
        .finally(() => this.#pending.delete(id));
    this.#pending.set(id, report);
    return (await within(timeoutMs, report)) ? report : {};
  }

  async close(): Promise<void> {
    await this.#streams?.close(0);
  }

  async #own(): Promise<NodeReport> {
    const { engine, membership, ram, accountant } = this.#node;
    // A third node that hangs must not cost this one its report.
    const { status } = await accountant.account(timeoutMs / 2);
    const { blocks, bfree, bavail } = await statfs(engine.dataDirectory);
    const used = blocks - bfree;
    const shares = ram?.status().readings.map(({ usedBytes, limitBytes }) => usedBytes / limitBytes) ?? [];
    const { isPartitioned } = this.#placement.split({
      hasLeft: (node) => membership.stateOf(node) === 'left',
      mayBeProvisional: () => false,
    });
    return {
      health: status,
      partitioned: isPartitioned,
      ...(used + bavail > 0 && { disk_used_pct: percent(used / (used + bavail)) }),
      ...(shares.length > 0 && { memory_used_pct: percent(Math.max(...shares)) }),
    };
  }

  async #ask(id: NodeId): Promise<NodeReport> {
    const { replicated } = this.#node;
    if (!replicated?.isAlive(id)) return {};
    this.#streams ??= new RequestStreams({
      dialer: replicated.links.dialer,
      connectTimeoutMs: timeoutMs,
      clock: backgroundClock,
    });
    const outcome = await this.#streams
      .to(id)
      ?.call({ method, request: Buffer.alloc(0), metadata: new Map(), timeoutMs });
    return outcome?.kind === 'answered' ? readReport(outcome.response) : {};
  }
}

function readReport(bytes: Uint8Array): NodeReport {
  const fields = JSON.parse(Buffer.from(bytes).toString()) as Record<string, unknown>;
  const { health, partitioned, disk_used_pct, memory_used_pct } = fields;
  return {
    ...(typeof health === 'string' && /^[a-z_]{1,32}$/.test(health) && { health }),
    ...(typeof partitioned === 'boolean' && { partitioned }),
    ...(typeof disk_used_pct === 'number' && { disk_used_pct }),
    ...(typeof memory_used_pct === 'number' && { memory_used_pct }),
  };
}

function percent(share: number): number {
  return Math.round(share * 1_000) / 10;
}
