/** Ports for servers that are started, killed and started again on loopback. */
import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { createServer } from 'node:net';

/**
 * Ports below the range that systems use for outgoing connections (Linux: from 32768, IANA: from 49152). A port that
 * the system itself reports as free comes from that range, and may soon serve an outgoing connection. A killed node
 * would then find its port taken when it restarts.
 */
const range = { from: 10_240, below: 32_768 };
/** Test files that run at the same time take ports from parts of their own, because nobody listens on a port yet when it is returned. */
const parts = 4;
const part = Number(process.env['VITEST_POOL_ID'] ?? 0) % parts;

/** Ports that this process has returned before. Their users may not listen yet. */
const given = new Set<number>();

/** Ports on 127.0.0.1 without a TCP or UDP listener, each returned only once. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  for (let tries = 0; ports.length < count; tries += 1) {
    if (tries > 1_000)
      throw new Error(
        `among 1000 ports from ${range.from} to ${range.below - 1} of 127.0.0.1 there are no ${count} that are free`,
      );
    const port = range.from + part + parts * randomInt((range.below - range.from) / parts);
    if (given.has(port)) continue;
    given.add(port);
    if ((await isFreeForTcp(port)) && (await isFreeForUdp(port))) ports.push(port);
  }
  return ports;
}

/** The first of `count` free ports in a row. They lie below those of `freePorts`, so no other test is about to take one. */
export async function freePortRow(count: number): Promise<number> {
  for (let port = range.from - 1, free = 0; port >= 1_024; port -= 1) {
    free = (await isFreeForTcp(port)) && (await isFreeForUdp(port)) ? free + 1 : 0;
    if (free === count) return port;
  }
  throw new Error(`127.0.0.1 has no ${count} free ports in a row below ${range.from}`);
}

function isFreeForTcp(port: number): Promise<boolean> {
  const server = createServer();
  return new Promise((settle) =>
    server.once('error', () => settle(false)).listen(port, '127.0.0.1', () => server.close(() => settle(true))),
  );
}

function isFreeForUdp(port: number): Promise<boolean> {
  const socket = createSocket('udp4');
  return new Promise((settle) =>
    socket
      .once('error', () => socket.close(() => settle(false)))
      .bind(port, '127.0.0.1', () => socket.close(() => settle(true))),
  );
}
