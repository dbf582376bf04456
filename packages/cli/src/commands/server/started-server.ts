import type { Logger } from 'pino';
import type { LoadedConfig } from '../../config/index.js';

/** The command line does not know how a server is assembled, so `main.ts` passes this function in. */
export type StartServer = (loaded: LoadedConfig, log: Logger) => Promise<RunningServer>;

export interface RunningServer {
  readonly version: string;
  readonly nodeId: string;
  readonly dataDirectory: string;
  /** `host:port` with the port that was actually bound. */
  readonly httpAddress: string;
  readonly grpcAddress: string;
  /** Whether clients need TLS. */
  readonly isHttps: boolean;
  /** Whether clients need a key. */
  readonly wantsKeys: boolean;
  /** The address on which SWIM listens. Absent for a node that runs alone. */
  readonly swimAddress?: string;
  /** Refuses new requests, finishes those in flight, flushes the store. Takes at most `server.shutdown_timeout_ms`, after `shutdown_delay_ms`. */
  close(reason: string): Promise<void>;
  /** Milliseconds since the last request over HTTP, or since the start. */
  idleMs(): number;
  /** Purges the disk of this node if anything was forgotten. Never rejects. */
  purgeIfOwed?(): Promise<void>;
  /** Settles once the server has stopped, for any reason. */
  readonly closed: Promise<void>;
}
