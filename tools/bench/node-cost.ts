/** What server processes use over a period of time: processor, network and memory. */
import { request } from 'undici';
import { processorSeconds, residentBytes, tcpBytesSent } from './process-facts.js';

/** The properties of a server process that the figures use. */
export interface Target {
  readonly url: string;
  readonly pid: number;
}

/** The cost of every node, in one period. */
export interface Cost {
  /** Percent of one core. */
  readonly processor: readonly number[];
  /**
   * Bytes per second on connections to other nodes and in SWIM datagrams, without headers. NaN if they cannot be
   * counted.
   */
  readonly bytes: readonly number[];
  readonly resident: readonly number[];
}

export async function costOf(nodes: readonly Target[], work: () => Promise<unknown>): Promise<Cost> {
  // Metrics are read outside the period, because a node at rest spends a noticeable time on them.
  const sentBefore = await Promise.all(nodes.map(sentBy));
  const usedBefore = nodes.map(usedSeconds);
  const from = performance.now();
  await work();
  const seconds = (performance.now() - from) / 1_000;
  const used = nodes.map(usedSeconds);
  const sent = await Promise.all(nodes.map(sentBy));
  return {
    processor: used.map((after, at) => ((after - usedBefore[at]!) / seconds) * 100),
    // A connection that closes takes its count with it.
    bytes: sent.map((after, at) => (after < sentBefore[at]! ? NaN : (after - sentBefore[at]!) / seconds)),
    resident: nodes.map(({ pid }) => residentBytes(pid).total),
  };
}

/** Processor seconds of a process so far. NaN if they cannot be read. */
export function usedSeconds({ pid }: Target): number {
  return processorSeconds(pid) ?? NaN;
}

/** Other servers than Engram have metrics too, but none of SWIM. */
async function sentBy({ url, pid }: Target): Promise<number> {
  const answer = await request(`${url}/metrics`);
  const metrics = await answer.body.text();
  const bySwim = [...metrics.matchAll(/^engram_swim_bytes_total\{direction="out"[^}]*\} (\d+)/gm)].reduce(
    (sum, [, bytes]) => sum + Number(bytes),
    0,
  );
  return bySwim + (tcpBytesSent(pid, Number(new URL(url).port)) ?? NaN);
}
