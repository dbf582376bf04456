import { nowMs, type NodeId } from '@engram/kernel';
import { sleep } from '@engram/kernel/node';
import { agreedTimeOfDay, type TimeOfDay } from '../../core/store/store-time.js';
import { answerPeers, callPeer } from './peer-calls.js';
import type { StorePorts } from './store-ports.js';

const peersMax = 4;
const readEveryMs = 60_000;
const retryMs = 2_000;
const firstReadMs = 250;

/** The time of day by the clocks of this node and a few others. */
export class PeerClocks {
  readonly #ports: StorePorts;
  /** How far each clock is ahead of this node's monotonic one. */
  readonly #offsets = new Map<NodeId, TimeOfDay>();
  #asked = '';
  #dueAtMs = -Infinity;
  #reading: Promise<unknown> | undefined;

  constructor(ports: StorePorts) {
    this.#ports = ports;
    answerPeers(ports, 'StoreClock', () => Buffer.from(String(ports.host.wallClockMs())));
  }

  /** Undefined while only this node's clock is known, although there are others. */
  timeOfDay(): TimeOfDay | undefined {
    const { host, node } = this.#ports;
    if (this.#offsets.size === 0 && node.driver.map()?.roster.length !== 1) return undefined;
    const [own, now] = [host.wallClockMs(), nowMs(host.clock)];
    const others = [...this.#offsets.values()].map(({ earliest, latest }) => ({
      earliest: now + earliest,
      latest: now + latest,
    }));
    return agreedTimeOfDay([{ earliest: own, latest: own + 1 }, ...others]);
  }

  /** Reads the other clocks if that is due. Waits briefly for them if fewer than two are known. */
  async refresh(): Promise<void> {
    const { id: self, host, node } = this.#ports;
    const roster = node.driver.map()?.roster.map(({ id }) => id) ?? [];
    const peers = roster.filter((id) => id !== self && node.driver.isAlive(id)).slice(0, peersMax);
    if (peers.join() !== this.#asked || nowMs(host.clock) >= this.#dueAtMs) {
      this.#asked = peers.join();
      this.#dueAtMs = nowMs(host.clock) + readEveryMs;
      // The clock of a node that has gone still breaks a tie.
      for (const id of this.#offsets.keys())
        if (!peers.includes(id) && this.#offsets.size > 2) this.#offsets.delete(id);
      this.#reading = Promise.race([Promise.all(peers.map((id) => this.#read(id))), sleep(host.clock, firstReadMs)]);
    }
    if (this.#offsets.size < 2) await this.#reading;
  }

  async #read(peer: NodeId): Promise<void> {
    const { host, streams } = this.#ports;
    const askedAtMs = nowMs(host.clock);
    const response = await callPeer(streams, peer, 'StoreClock', new Uint8Array(), retryMs).catch(() => undefined);
    const time = response ? Number(Buffer.from(response).toString()) : NaN;
    if (Number.isFinite(time))
      this.#offsets.set(peer, { earliest: time - nowMs(host.clock), latest: time + 1 - askedAtMs });
    else this.#dueAtMs = askedAtMs + retryMs;
  }
}
