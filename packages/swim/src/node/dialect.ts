import { printable, printableIfText } from '@engram/kernel/internal/node';

/** What a program observes differently, depending on the release whose option names it uses. */
export interface Dialect {
  /** Prepares received bytes for the application. */
  readonly presentBytes: (bytes: Uint8Array) => Uint8Array;
  /** Whether a request rejects with the code of its handler's `EngramError`. Otherwise the code is `internal`. */
  readonly passesHandlerCodes: boolean;
  /** Whether a member that left before this node came causes events. */
  readonly reportsFormerMembers: boolean;
  /** Whether a running member without a route is left out of `reachable`. */
  readonly reportsRoutes: boolean;
  /** Whether `0.0.0.0` stands for `[::]` on a host that is reached over IPv6. */
  readonly widensWildcard: boolean;
}

export const currentDialect: Dialect = {
  presentBytes: printable,
  passesHandlerCodes: true,
  reportsFormerMembers: false,
  reportsRoutes: true,
  widensWildcard: true,
};

/** That of release 0.6.0 and earlier ones. */
export const deprecatedDialect: Dialect = {
  presentBytes: printableIfText,
  passesHandlerCodes: false,
  reportsFormerMembers: true,
  reportsRoutes: false,
  widensWildcard: false,
};
