import { constants, type X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import {
  connect,
  createSecureContext,
  createServer,
  type SecureContext,
  type SecureContextOptions,
  type TLSSocket,
} from 'node:tls';
import { EngramError, type NodeId } from '@engram/kernel';
import { peerTlsMark, refusePeer } from '@engram/peers/internal/node';
import type { NodeCertificateFiles } from '../cluster-node-options.js';
import type { Host } from '../host.js';
import { handshakeMsMax } from '../transport/handshake-timeouts.js';
import { connectTcp, type Accept, type Connect } from '../transport/tcp.js';
import {
  CertificateFiles,
  certificatesIn,
  isIssuedBy,
  type CertificateLog,
  type LoadedCertificate,
} from './certificate-files.js';
import { certifiedNode, nodeUri, type CertifiedNode } from './node-name.js';
import { duplexOf } from './duplex.js';
import { onFirstBytes } from './first-bytes.js';
import { RefusalLog } from './refusal-log.js';
import { serialOf } from './revocation-list.js';

/** Options of `PeerTls`. */
export interface PeerTlsOptions {
  /** Configured name of the cluster. It stands in the certificates of all its nodes. */
  readonly cluster: string;
  /** @default the node that the certificate names */
  readonly node?: NodeId | undefined;
  readonly files: NodeCertificateFiles;
  /** Also speaks to nodes without TLS, while a running cluster is changed node by node. @default false */
  readonly isOptional?: boolean;
  readonly log: CertificateLog;
  /** How often the files are read again, in milliseconds. @default 10000 */
  readonly reloadEveryMs?: number | undefined;
}

/** How long `isCertifiedAt` waits. */
const checkMs = 5_000;
/** How long a node that did not speak TLS is called without it, if TLS is optional. */
const plainForMs = 10_000;
const plainMax = 1_000;
/** OpenSSL follows no longer chain of certificates by default. */
const chainMax = 100;

/**
 * TLS between nodes. Each end needs a certificate of an authority of the cluster, which names the cluster and the node. A
 * certificate without these names, such as that of a client, is refused.
 *
 * ```text
 * caller --one byte, then TLS--> called   The byte tells nodes from clients, who share the port.
 *        <-------certificates------->     The caller compares the name with the node that it wants to reach, and the
 *                                         called node compares it with what the caller then says about itself.
 * ```
 */
export class PeerTls {
  readonly files: CertificateFiles;
  /** The node whose certificate it is. */
  readonly node: NodeId;
  /** Whether it also speaks to nodes without TLS. */
  readonly isOptional: boolean;
  readonly #options: PeerTlsOptions;
  readonly #refusals: RefusalLog;
  /** For the connections that this node opens. */
  #context: SecureContext | undefined;
  /** Addresses that did not speak TLS, and when that was found out. Only used if TLS is optional. */
  readonly #plainSinceMs = new Map<string, number>();
  /**
   * Open connections in both directions, and the certificate of the other end, followed by the intermediate ones that it
   * has sent. The socket of a caller forgets them soon after the handshake.
   */
  readonly #open = new Map<TLSSocket, readonly X509Certificate[]>();

  /** @throws EngramError `invalid_config` if the files cannot be used, or belong to another node or cluster. */
  constructor(options: PeerTlsOptions) {
    const { files, log, node, reloadEveryMs } = options;
    let expected = node;
    this.#options = options;
    this.isOptional = options.isOptional ?? false;
    this.#refusals = new RefusalLog(log);
    this.files = new CertificateFiles(files, {
      log,
      unfit: (certificate) => this.#unfit(certificate.node, expected),
      ...(reloadEveryMs !== undefined && { everyMs: reloadEveryMs }),
    });
    this.node = expected = this.files.current.node!.node;
    this.files.use((certificate) => {
      this.#context = createSecureContext(contextOf(certificate));
      this.#endDistrusted(certificate);
    });
  }

  /** Opens connections to other nodes. Nothing is sent before the certificate of the other end was checked. */
  readonly connect: Connect = (address, node) => this.#secure(connectTcp(address), address, node);

  #secure(raw: Duplex, address: string, node: NodeId): Duplex {
    if (performance.now() - (this.#plainSinceMs.get(address) ?? -Infinity) < plainForMs) return raw;
    const socket = this.#encrypt(raw, node);
    if (this.isOptional)
      socket.on('error', ({ message }) => {
        if (!/wrong version number/.test(message)) return;
        if (this.#plainSinceMs.size >= plainMax) this.#plainSinceMs.clear();
        this.#plainSinceMs.set(address, performance.now());
      });
    socket.cork();
    socket.once('secureConnect', () => socket.uncork());
    return socket;
  }

  /** Whether a process at this address shows the certificate of the node within a few seconds. */
  isCertifiedAt(address: string, node: NodeId): Promise<boolean> {
    return new Promise((resolve) => {
      const socket = this.#encrypt(connectTcp(address), node);
      const answer = (isCertified: boolean) => (): void => {
        resolve(isCertified);
        socket.destroy();
      };
      socket.once('secureConnect', answer(true)).on('error', answer(false)).once('close', answer(false));
      socket.setTimeout(checkMs, answer(false));
    });
  }

  #encrypt(raw: Duplex, node: NodeId): TLSSocket {
    raw.write(Uint8Array.of(peerTlsMark));
    const socket: TLSSocket = connect({
      socket: raw,
      secureContext: this.#context,
      // Whatever the environment of the process says.
      rejectUnauthorized: true,
      // Addresses of nodes change, so a certificate is valid at every address. It names the node instead.
      checkServerIdentity: (_host, { subjectaltname }) => {
        const chain = chainOf(socket);
        const reason = this.#revocationOf(chain) ?? this.#unfit(certifiedNode(subjectaltname), node);
        if (reason !== undefined) return new Error(`the certificate that it presents ${reason}`);
        this.#remember(socket, chain);
        return undefined;
      },
    });
    return socket;
  }

  /** Returns a function that takes connections to the port of this node, and passes those of certified nodes on. */
  accepting(accept: Accept): (connection: Socket, from: string) => void {
    const server = createServer({
      ...contextOf(this.files.current),
      requestCert: true,
      // The certificate is checked below, so that both ends learn what is wrong with it.
      rejectUnauthorized: false,
      handshakeTimeout: handshakeMsMax,
    });
    this.files.use((certificate) => server.setSecureContext(contextOf(certificate)));
    server.on('secureConnection', (socket) => {
      const from = socket.remoteAddress ?? '';
      const chain = chainOf(socket);
      const reason = this.#faultOf(socket, chain);
      if (reason === undefined) {
        this.#remember(socket, chain);
        return accept(socket, from, certifiedNode(namesOf(socket))!.node);
      }
      this.#refuse(socket, from, `the certificate of the caller ${reason}`);
    });
    server.on('tlsClientError', (error, socket) => {
      this.#refusals.refused(socket.remoteAddress ?? '', `the TLS handshake failed: ${error.message}`);
      socket.destroy();
    });
    return (connection, from) =>
      onFirstBytes(connection, handshakeMsMax, (first) => {
        if (first[0] !== peerTlsMark && this.isOptional) return accept(connection, from);
        if (first[0] !== peerTlsMark) return this.#refuse(connection, from, 'the caller does not speak TLS');
        connection.read(1);
        server.emit('connection', connection);
      });
  }

  /** Returns a machine whose connections between nodes are encrypted. */
  over(machine: Host): Host {
    return {
      ...machine,
      connect: this.connect,
      encryption: {
        connectPlain: connectTcp,
        encrypt: (tunnel, address, node) => this.#secure(duplexOf(tunnel), address, node),
      },
      listen: (address, accept) => {
        const encrypted = this.accepting(accept);
        return machine.listen(address, (connection, from) => encrypted(connection as Socket, from));
      },
    };
  }

  /** Stops reading the files. Open connections stay open. */
  close(): void {
    this.files.close();
  }

  /** Why a certificate with this name is not that of `node`. */
  #unfit(certified: CertifiedNode | undefined, node: NodeId | undefined): string | undefined {
    const { cluster } = this.#options;
    if (certified === undefined)
      return `is not that of a node: it lacks a URI such as ${nodeUri({ cluster, node: node ?? 'n1' })}`;
    if (certified.cluster !== cluster) return `belongs to the cluster ${certified.cluster}, not ${cluster}`;
    return node === undefined || certified.node === node ? undefined : `is that of ${certified.node}, not ${node}`;
  }

  #faultOf(socket: TLSSocket, chain: readonly X509Certificate[]): string | undefined {
    const names = namesOf(socket);
    if (socket.authorized) return this.#revocationOf(chain) ?? this.#unfit(certifiedNode(names), undefined);
    // The type says Error, but it is a code of OpenSSL.
    const code = String(socket.authorizationError);
    return faults[code] ?? `cannot be verified: ${code}`;
  }

  #revocationOf(chain: readonly X509Certificate[]): string | undefined {
    const { revoked } = this.files.current;
    return chain.some((certificate) => revoked.has(serialOf(certificate))) ? 'is revoked' : undefined;
  }

  #remember(socket: TLSSocket, chain: readonly X509Certificate[]): void {
    this.#open.set(socket, chain);
    socket.once('close', () => this.#open.delete(socket));
  }

  /** Ends the connections that began with a certificate that is revoked, or whose authority was removed. */
  #endDistrusted({ ca }: LoadedCertificate): void {
    if (this.#open.size === 0) return;
    const authorities = certificatesIn(ca!, this.#options.files.caFile);
    for (const [socket, chain] of this.#open) {
      const reason = this.#revocationOf(chain) ?? (isIssuedBy(chain, authorities) ? undefined : unknownAuthority);
      if (reason === undefined) continue;
      this.#refusals.refused(socket.remoteAddress ?? '', `the certificate of an open connection ${reason}`);
      socket.destroy();
    }
  }

  #refuse(connection: Socket, from: string, reason: string): void {
    this.#refusals.refused(from, reason);
    refusePeer(
      connection,
      new EngramError('invalid_argument', `${this.node} refuses this node: ${reason}.`, {
        hint: 'Check cluster.tls on both nodes; `engram certs show FILE` says what a certificate contains.',
      }),
    );
  }
}

const unknownAuthority = 'is missing, or was issued by an authority that is not in cluster.tls.ca_file';
const faults: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'has expired',
  CERT_NOT_YET_VALID: 'is not valid yet; check the clocks',
  INVALID_PURPOSE: 'may not be used to call a server',
  DEPTH_ZERO_SELF_SIGNED_CERT: unknownAuthority,
  SELF_SIGNED_CERT_IN_CHAIN: unknownAuthority,
  UNABLE_TO_GET_ISSUER_CERT: unknownAuthority,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: unknownAuthority,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: unknownAuthority,
  CERT_SIGNATURE_FAILURE: unknownAuthority,
};

/** Sessions are never resumed, because a resumed one would not check the certificate again. */
function contextOf({ cert, key, ca }: LoadedCertificate): SecureContextOptions {
  return { cert, key, ca, minVersion: 'TLSv1.3', secureOptions: constants.SSL_OP_NO_TICKET };
}

function chainOf(socket: TLSSocket): readonly X509Certificate[] {
  const chain: X509Certificate[] = [];
  for (let next = socket.getPeerX509Certificate(); next && chain.length < chainMax; next = next.issuerCertificate)
    chain.push(next);
  return chain;
}

function namesOf(socket: TLSSocket): string | undefined {
  return socket.getPeerCertificate().subjectaltname;
}
