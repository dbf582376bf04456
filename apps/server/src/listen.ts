/** Opens and closes the HTTP port, and says under which addresses a node is reached. */
import { listenOnSeveralSockets, type HttpServer } from '@engram/api/http';
import { EngramError, formatAddress, isUnspecified, parseAddress, type Address } from '@engram/kernel';
import { within } from '@engram/kernel/node';

/** The address that other nodes can call. A wildcard such as `0.0.0.0` is replaced by the host that SWIM advertises. */
export function callable(listening: string, advertised = ''): string {
  const [address, known] = [parseAddress(listening), parseAddress(advertised)];
  return address && known && isUnspecified(address.host)
    ? formatAddress({ host: known.host, port: address.port })
    : listening;
}

/** The port of `listening` on the host that SWIM advertises. */
export function onHostOf(advertised: string, listening: string): string {
  return formatAddress({ host: parseAddress(advertised)!.host, port: parseAddress(listening)!.port });
}

/** The address under which commands on this machine reach the node. */
export function fromHere(listening: string): Address {
  const address = parseAddress(listening)!;
  if (!isUnspecified(address.host)) return address;
  return { host: address.host.includes(':') ? '::1' : '127.0.0.1', port: address.port };
}

/** Connections that wait to be accepted. Beyond them, a client tries again only after a second. Linux allows this many by default. */
const backlog = 4_096;

/** @returns `host:port` with the port that was bound. */
export async function listenHttp(http: HttpServer, bind: Address): Promise<string> {
  try {
    const listenTextResolver = (): string => `HTTP listens on ${formatAddress(bind)}`;
    await http.ready();
    await listenOnSeveralSockets(http.server, { host: bind.host, port: bind.port, backlog }, (options) =>
      http.listen({ ...options, listenTextResolver }),
    );
  } catch (cause) {
    throw cannotListen(formatAddress(bind), cause);
  }
  const bound = http.server.address();
  return formatAddress({ ...bind, port: typeof bound === 'object' && bound ? bound.port : bind.port });
}

function cannotListen(address: string, cause: unknown): EngramError {
  const { code, message } = cause as NodeJS.ErrnoException;
  if (code === 'EADDRINUSE') {
    return new EngramError('address_in_use', `HTTP cannot listen on ${address}: the address is already in use.`, {
      hint: 'Stop that process, or choose another address with server.http_bind.',
      cause,
    });
  }
  return new EngramError('invalid_config', `HTTP cannot listen on ${address}: ${message}.`, {
    hint: 'Choose an address of this machine with server.http_bind.',
    cause,
  });
}

/** Lets requests finish for at most `graceMs`, then closes the remaining connections. */
export async function closeHttp(http: HttpServer, graceMs: number): Promise<void> {
  const closed = http.close();
  if (!(await within(graceMs, closed))) {
    http.server.closeAllConnections();
    await closed;
  }
}
