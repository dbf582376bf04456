/** Receives log lines, each with its details as an object. A pino logger fits. */
export interface Log {
  /** Normal events, such as a replica that has caught up. */
  info(details: object, message: string): void;
  /** Problems that the node recovers from, such as a peer that cannot be reached. */
  warn(details: object, message: string): void;
  /** Failures that need an operator. */
  error(details: object, message: string): void;
}
