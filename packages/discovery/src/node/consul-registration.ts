import { EngramError, describeValue } from '@engram/kernel';
import { tryParseEndpoint } from '../core/endpoint.js';
import type { SelfRegistration } from '../source.js';
import { keyPrefixOf } from './cluster-scope.js';

/** Time after which Consul removes a service whose check keeps failing. The minimum in Consul is one minute. */
const forgottenAfter = '10m';

/** Body of `PUT /v1/agent/service/register`. */
export interface ConsulServiceDefinition {
  readonly ID: string;
  readonly Name: string;
  readonly Address: string;
  readonly Port: number;
  readonly Tags: readonly string[];
  readonly Meta: Readonly<Record<string, string>>;
  readonly Check?: ConsulCheck;
}

export interface ConsulCheck {
  readonly Name: string;
  readonly HTTP: string;
  /** The agent may not know the authority of the certificate, and the check tells no secrets. */
  readonly TLSSkipVerify?: boolean;
  readonly Method: 'GET';
  readonly Interval: string;
  readonly Timeout: string;
  readonly DeregisterCriticalServiceAfter: string;
}

/**
 * Describes this node as a Consul service with its SWIM address and a health check on its HTTP port. The check uses
 * `/livez` and not `/readyz`, because other nodes must be able to find a node that is still looking for peers.
 * Without an HTTP address there is no check, and the service counts as passing until it is deregistered.
 */
export function serviceDefinition(
  service: string,
  tag: string | undefined,
  self: SelfRegistration,
): ConsulServiceDefinition {
  const swim = tryParseEndpoint(self.swim);
  if (swim === undefined) {
    throw new EngramError(
      'discovery_failed',
      `consul: cannot register this node, as its SWIM address ${describeValue(self.swim)} is not host:port`,
      {
        hint: 'Give the advertised address as host:port or [v6]:port.',
      },
    );
  }
  return {
    ID: `${service}:${keyPrefixOf(self.cluster, ':')}${self.nodeId}`,
    Name: service,
    Address: swim.host,
    Port: swim.port,
    Tags: tag === undefined ? [] : [tag],
    Meta: {
      engram_cluster: self.cluster,
      engram_node_id: self.nodeId,
      ...(self.clusterId === undefined ? {} : { engram_cluster_id: self.clusterId }),
    },
    ...(self.http === undefined ? {} : { Check: livenessCheck(self.http, self.isHttps === true) }),
  };
}

function livenessCheck(http: string, isHttps: boolean): ConsulCheck {
  return {
    Name: 'Engram is alive',
    HTTP: `${isHttps ? 'https' : 'http'}://${http}/livez`,
    ...(isHttps && { TLSSkipVerify: true }),
    Method: 'GET',
    Interval: '10s',
    Timeout: '5s',
    DeregisterCriticalServiceAfter: forgottenAfter,
  };
}
