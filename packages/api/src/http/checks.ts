/**
 * The checks of a request's head, for the ordinary path and the short path alike. What is not in this list has one
 * implementation that both paths call at their own moment: `RequestValidators`, `Admission` and the id of a request.
 */
import type { IncomingMessage } from 'node:http';
import type { EngramError } from '@engram/kernel';
import { requestIdHeader } from '@engram/rpc/internal/headers';
import type { FastifyRequest, RouteOptions } from 'fastify';
import type { Access } from '../access/access.js';
import type { Permission } from '@engram/contract/roles';
import { mustBeAllowed, operationIdOf } from './authorize.js';
import type { HttpServer } from './context.js';
import { faultOfEmbedding, faultOfMcpOrigin } from './cross-origin.js';
import type { KnownHosts } from './known-hosts.js';
import { faultOfCondition, faultOfQuery, faultOfSecondHost } from './misread-requests.js';
import { permissionOf } from './resources.js';
import { begunOf } from './short-path/begun.js';

export interface CheckedRoute {
  /** Undefined if the request matches no route. */
  readonly url: string | undefined;
  readonly permission: Permission | 'nothing';
}

export interface RequestCheck {
  /** For the short path: true only if `enforce` would not throw. Counts and logs nothing. */
  passes(request: IncomingMessage, route: CheckedRoute): boolean;
  /** For the ordinary path: throws the refusal, and counts or logs it. */
  enforce(request: FastifyRequest, route: CheckedRoute): void;
}

export interface CheckParts {
  readonly hosts: KnownHosts;
  /** Undefined where everybody may do everything. */
  readonly access: Access | undefined;
  /** Throws while no client may be answered. */
  readonly admitClient: (() => void) | undefined;
}

/** In the order of their refusals. */
export function requestChecks({ hosts, access, admitClient }: CheckParts): readonly RequestCheck[] {
  return [
    checkBy(faultOfSecondHost),
    hostCheck(hosts),
    checkBy((request, { url }) => faultOfMcpOrigin(request, url)),
    checkBy(faultOfEmbedding),
    checkBy(faultOfQuery),
    ...(access === undefined ? [] : [rightsCheck(access)]),
    checkBy((request, route) => (mayChange(route) ? faultOfCondition(request) : undefined)),
    ...(admitClient === undefined ? [] : [readinessCheck(admitClient)]),
  ];
}

export function checkedRoute({ url, schema }: Pick<CheckedRoute, 'url'> & Pick<RouteOptions, 'schema'>): CheckedRoute {
  const id = operationIdOf(schema);
  return { url, permission: id === undefined ? 'nothing' : permissionOf(id)! };
}

export function passesAll(checks: readonly RequestCheck[], request: IncomingMessage, route: CheckedRoute): boolean {
  for (const check of checks) if (!check.passes(request, route)) return false;
  return true;
}

/** Refuses requests of the ordinary path before their body is read. */
export function enforceChecks(server: HttpServer, checks: readonly RequestCheck[]): void {
  server.addHook('onRequest', (request, reply, done) => {
    void reply.header(requestIdHeader, request.id);
    if (begunOf(request.raw) !== undefined) return done();
    const route = checkedRoute(request.routeOptions);
    for (const check of checks) check.enforce(request, route);
    done();
  });
}

/** A recall is a read, even as a POST. The tools need only the right to read, and check the right to write themselves. */
const mayChange = ({ url, permission }: CheckedRoute): boolean =>
  url !== undefined && (permission !== 'read' || url === '/mcp');

function hostCheck(hosts: KnownHosts): RequestCheck {
  return {
    passes: ({ headers }) => hosts.accepts(headers.host),
    enforce: (request) => throwIfAny(hosts.fault(request)),
  };
}

/** For a check that has no side effects. */
function checkBy(faultOf: (request: IncomingMessage, route: CheckedRoute) => EngramError | undefined): RequestCheck {
  return {
    passes: (request, route) => faultOf(request, route) === undefined,
    enforce: ({ raw }, route) => throwIfAny(faultOf(raw, route)),
  };
}

/** The spaces are checked later, with the operation. */
function rightsCheck(access: Access): RequestCheck {
  return {
    passes: ({ headers }, { permission }) =>
      permission === 'nothing' || access.knownClient(headers.authorization)?.may(permission) === true,
    enforce: (request, { permission }) => {
      if (permission !== 'nothing') mustBeAllowed(access, request, permission);
    },
  };
}

function readinessCheck(admitClient: () => void): RequestCheck {
  return {
    passes: () => {
      try {
        admitClient();
        return true;
      } catch {
        return false;
      }
    },
    enforce: (request, { url }) => {
      if (url !== undefined && request.url !== '/livez') admitClient();
    },
  };
}

function throwIfAny(fault: EngramError | undefined): void {
  if (fault !== undefined) throw fault;
}
