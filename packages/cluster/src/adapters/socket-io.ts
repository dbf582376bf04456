/**
 * An adapter for Socket.IO.
 *
 * ```ts
 * const io = new Server(httpServer, { adapter: socketIoAdapter(cluster) });
 * ```
 *
 * @packageDocumentation
 */
export { socketIoAdapter, type SocketIoAdapterOptions } from '@engram/swim/socket.io';
