/** Stands for a later release, which cannot be had: it adds invented messages and fields to what today's replica sends. */
import { framed, FrameReader } from '@engram/kernel/internal/node';
import { Packr } from '@engram/kernel/internal/packr';
import type { LogSocket, Sockets } from '../src/node/log/sockets.js';

const packr = new Packr({ useRecords: false });
const shippingHeader = Buffer.from('ER\x01');
const forwardHeader = Buffer.from('EF');
const inventedField = ['invented', [1, null]];

export function ofLaterRelease(sockets: Sockets): Sockets {
  return {
    connect: (address, node) => withInventions(sockets.connect(address, node)),
    listen: (address, accept) => sockets.listen(address, (socket) => accept(withInventions(socket))),
  };
}

function withInventions(socket: LogSocket): LogSocket {
  const frames = new FrameReader();
  return {
    on: socket.on.bind(socket),
    destroy: () => socket.destroy(),
    write(bytes) {
      const messages: Uint8Array[] = [];
      frames.push(bytes);
      while (frames.held > 0) messages.push(...inPlaceOf(frames.next(Infinity) as Buffer));
      socket.write(framed(messages));
    },
  };
}

function inPlaceOf(message: Buffer): Uint8Array[] {
  const beginsWith = (header: Buffer): boolean => message.subarray(0, header.length).equals(header);
  if (beginsWith(shippingHeader)) return packed(shippingHeader, message, 99);
  if (beginsWith(forwardHeader)) return packed(forwardHeader, message, 'invented');
  if (beginsWith(Buffer.from('{')))
    return [Buffer.from(JSON.stringify({ inventedField, ...JSON.parse(`${message}`) }))];
  const isSnapshotBegin = message[0] === 0;
  return [Buffer.of(99, 1, 2), isSnapshotBegin ? Buffer.from(`${message} invented`) : message];
}

function packed(header: Buffer, message: Buffer, inventedKind: unknown): Uint8Array[] {
  const fields = packr.unpack(Buffer.from(message.subarray(header.length))) as unknown[];
  return [[inventedKind], [...fields, inventedField]].map((one) => Buffer.concat([header, packr.pack(one)]));
}
