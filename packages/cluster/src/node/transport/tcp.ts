import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import type { NodeId } from '@engram/kernel';
import type { ByteStream } from '@engram/peers';

/**
 * Opens a connection to `host:port` or `[IPv6]:port`. It can be written to at once. With certificates, only the named node
 * may answer there.
 */
export type Connect = (address: string, node: NodeId) => ByteStream;

/**
 * Receives a connection that another node has opened, and the address of that node. `certified` is the node that its
 * certificate names, if it has shown one.
 */
export type Accept = (connection: ByteStream, from: string, certified?: NodeId) => void;

/** Accepts connections at `host:port`, and resolves to the port that was bound. Port 0 takes any free port. */
export type Listen = (
  address: string,
  accept: Accept,
) => Promise<{
  readonly port: number;
  /** Accepts no more connections. Those that are open stay open. */
  close(): void;
}>;

export const connectTcp = (address: string): Socket => connect({ ...hostAndPort(address), noDelay: true });

export const listenTcp: Listen = async (address, accept) => {
  const server = createServer({ noDelay: true }, (socket) => accept(socket, socket.remoteAddress ?? ''));
  await new Promise<void>((resolve, reject) => {
    // Later errors concern single connections that could not be accepted. They must not end the process.
    // Without `exclusive`, the workers of node:cluster would share one port.
    server.on('error', reject).listen({ ...hostAndPort(address), exclusive: true }, resolve);
  });
  return { port: (server.address() as AddressInfo).port, close: () => void server.close() };
};

function hostAndPort(address: string): { readonly host: string; readonly port: number } {
  const colon = address.lastIndexOf(':');
  return { host: address.slice(0, colon).replace(/^\[(.*)\]$/, '$1'), port: Number(address.slice(colon + 1)) };
}
