/** A preload that gives Node on Linux the rules of macOS that differ. */
import dgram from 'node:dgram';
import { constants } from 'node:fs';
import { imitate, lockOpened, onCall, onFileCall, refuseUdpBind, systemError } from './intercept.js';

/** O_EXLOCK */
const exclusiveLock = 0x20;
/** The defaults of `net.inet.udp.maxdgram` and `kern.ipc.maxsockbuf`. */
const [datagramBytesMax, bufferBytesMax] = [9_216, 8 * 1_048_576];

onFileCall('open', (args) => {
  const [path, flags] = args;
  if (typeof flags !== 'number' || (flags & exclusiveLock) === 0) return undefined;
  if ((flags & constants.O_NONBLOCK) === 0) throw new Error('O_EXLOCK without O_NONBLOCK waits for the lock');
  args[1] = flags & ~exclusiveLock;
  return (opened) => {
    if (!lockOpened(opened)) throw systemError('EAGAIN', 'open', path);
  };
});

// The loopback interface has one IPv4 address.
refuseUdpBind((address) => address.startsWith('127.') && address !== '127.0.0.1');
onCall(dgram.Socket.prototype, 'setRecvBufferSize', ([bytes]) => {
  if ((bytes as number) > bufferBytesMax) throw systemError('ENOBUFS', 'uv_recv_buffer_size');
});
onCall(dgram.Socket.prototype, 'send', ([bytes]) => {
  if ((bytes as Uint8Array).length > datagramBytesMax) throw systemError('EMSGSIZE', 'send');
});

imitate('darwin');
