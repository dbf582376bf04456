import type { Socket } from 'node:net';
import { createServer, type SecureContextOptions, type TLSSocket } from 'node:tls';
import {
  CertificateFiles,
  RefusalLog,
  type CertificateLog,
  type CertificatePaths,
  type LoadedCertificate,
} from '@engram/cluster/internal/node';

/** TLS for clients, over HTTP and gRPC. Both use the same certificate. */
export class ClientTls {
  readonly files: CertificateFiles;
  readonly #refusals: RefusalLog;

  /** @throws EngramError `invalid_config` if the files cannot be used. */
  constructor(files: CertificatePaths, log: CertificateLog, reloadEveryMs?: number) {
    this.files = new CertificateFiles(files, { log, ...(reloadEveryMs !== undefined && { everyMs: reloadEveryMs }) });
    this.#refusals = new RefusalLog(log, 'the TLS handshake with a client failed');
  }

  /**
   * Returns a function that takes raw connections, and passes them to `serve` once they are encrypted.
   *
   * @param protocol The only one that is offered to clients that ask: `http/1.1` or `h2`.
   * @param handshakeMs How long a client may take until then.
   */
  accepting(
    protocol: 'http/1.1' | 'h2',
    handshakeMs: number,
    serve: (connection: TLSSocket) => void,
  ): (connection: Socket) => void {
    const server = createServer({
      ...contextOf(this.files.current),
      ALPNProtocols: [protocol],
      handshakeTimeout: handshakeMs,
    });
    this.files.use((certificate) => server.setSecureContext(contextOf(certificate)));
    // The callers whose handshake has no outcome yet. A closed socket has forgotten its address.
    const pending = new Set<string>();
    server.on('secureConnection', (connection) => {
      pending.delete(callerOf(connection));
      serve(connection);
    });
    server.on('tlsClientError', ({ code = '' }: NodeJS.ErrnoException, connection) => {
      // After a reset, only the raw connection still knows the address.
      const raw = (connection as { _parent?: Socket })._parent ?? connection;
      if (code !== 'ECONNRESET') pending.delete(callerOf(raw));
      if (code.startsWith('ERR_SSL_')) this.#refusals.refused(raw.remoteAddress ?? '', reasonOf(code));
      connection.destroy();
    });
    return (connection) => {
      // HTTP servers allow it, but a client that gives up during the handshake would then never be noticed.
      connection.allowHalfOpen = false;
      const [caller, address = ''] = [callerOf(connection), connection.remoteAddress];
      pending.add(caller);
      connection.once('close', () => pending.delete(caller) && this.#refusals.refused(address, hungUp));
      server.emit('connection', connection);
    };
  }

  /** Stops reading the files. */
  close(): void {
    this.files.close();
  }
}

const callerOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;

/** Node.js sends no alert. A health check that only connects never gets this far. */
const hungUp =
  'it hung up, as Node.js does when it refuses the certificate of this node; give it the authority, and use a name that the certificate has';

function reasonOf(code: string): string {
  if (/UNSUPPORTED_PROTOCOL|VERSION_TOO_LOW|PROTOCOL_VERSION/.test(code))
    return 'it does not offer TLS 1.3, which this node requires; for nginx, set proxy_ssl_protocols TLSv1.3';
  if (/ALERT_(UNKNOWN_CA|BAD_CERTIFICATE|CERTIFICATE_)/.test(code))
    return `it refuses the certificate of this node (${code}); give it the authority, and use a name that the certificate has`;
  return code;
}

function contextOf({ cert, key }: LoadedCertificate): SecureContextOptions {
  return { cert, key, minVersion: 'TLSv1.3' };
}
