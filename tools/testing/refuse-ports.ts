/** Makes ports of this machine look closed to this process, whatever listens there. */
import { Socket as UdpSocket } from 'node:dgram';
import { Socket } from 'node:net';

/** Engram's HTTP, gRPC and SWIM, and then Consul, etcd and OpenTelemetry's collector. */
export const defaultPorts: readonly number[] = [7432, 50051, 7946, 8500, 2379, 4318];

const thisMachine = /^(localhost|(::ffff:)?127\.[\d.]+|0\.0\.0\.0|::1?)$/i;

/** Refuses connections to these ports, and drops datagrams. Returns the function that undoes this. */
export function refusePorts(ports: readonly number[]): () => void {
  const { connect } = Socket.prototype;
  const { send } = UdpSocket.prototype;
  const isRefused = (port: unknown, host: unknown): boolean =>
    ports.includes(Number(port)) && (typeof host !== 'string' || thisMachine.test(host));

  Socket.prototype.connect = function (this: Socket, ...args: unknown[]): Socket {
    const { port, host } = destinationOf(args);
    if (!isRefused(port, host)) return Reflect.apply(connect, this, args) as Socket;
    const error = new Error(`connect ECONNREFUSED ${String(host ?? 'localhost')}:${String(port)}`);
    // Until then, writes wait as they do for a real connection.
    Object.assign(this, { connecting: true });
    setImmediate(() => this.destroy(Object.assign(error, { code: 'ECONNREFUSED', syscall: 'connect' })));
    return this;
  };

  UdpSocket.prototype.send = function (this: UdpSocket, ...args: unknown[]): void {
    // The forms are (message, port, host) and (message, offset, length, port, host).
    const [port, host] = args.slice(typeof args[2] === 'number' ? 3 : 1);
    if (!isRefused(port, host)) {
      Reflect.apply(send, this, args);
      return;
    }
    const onSent = args.at(-1);
    if (typeof onSent === 'function') process.nextTick(onSent, null);
  };

  return () => {
    Socket.prototype.connect = connect;
    UdpSocket.prototype.send = send;
  };
}

/** `connect` takes options, or a port and a host. `net.connect` passes its arguments in an array. */
function destinationOf(args: readonly unknown[]): { readonly port?: unknown; readonly host?: unknown } {
  const [first, second] = args;
  if (Array.isArray(first)) return destinationOf(first);
  return typeof first === 'object' && first !== null ? first : { port: first, host: second };
}
