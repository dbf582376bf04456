/** The tables of `[cluster.discovery]`: one for each source that `@engram/discovery` supports. */
import { z } from 'zod';
import {
  address,
  addresses,
  boolean,
  choice,
  choices,
  duration,
  endpoints,
  optionalAddress,
  optionalDnsName,
  optionalName,
  optionalText,
  secretFile,
  text,
  wholeNumber,
} from './values.js';

export const discoverySources = ['static', 'dns', 'consul', 'etcd', 'kubernetes', 'aws', 'multicast'] as const;

export type DiscoverySource = (typeof discoverySources)[number];

const swimPort = (description: string) => wholeNumber({ default: 7_946, min: 1, max: 65_535, description });
const refresh = (byDefault: string, description: string) =>
  duration({ default: byDefault, minMs: 1_000, maxMs: 3_600_000, description });
const timeLimit = (byDefault: string, of: string) =>
  duration({
    default: byDefault,
    minMs: 10,
    maxMs: 60_000,
    description: `Timeout of ${of}, below \`refresh_ms\`.`,
  });

export const discovery = z.object({
  sources: choices({
    of: discoverySources,
    description: 'Queried in parallel; a failing source is reported and skipped. Static seeds are always used.',
  }),
  static: z.object({
    seeds: addresses({
      description:
        'SWIM addresses to contact first; may include this node. Without seeds or sources, a new node waits to be contacted.',
    }),
    refresh_ms: refresh('30s', 'Interval for resolving their host names.'),
  }),
  dns: z.object({
    name: optionalDnsName({
      description: 'An SRV name, which starts with `_`, or a host name with one address per node. Required.',
    }),
    port: swimPort('SWIM port for A and AAAA records.'),
    resolver: optionalAddress({
      like: '10.0.0.2:53',
      description: 'IP address of the DNS server. Defaults to those of the system.',
    }),
    refresh_ms: refresh('30s', 'Refresh interval, shortened by the TTLs of addresses.'),
    timeout_ms: timeLimit('2s', 'a look-up'),
  }),
  consul: z.object({
    address: optionalAddress({
      like: '127.0.0.1:8500',
      description: 'Consul address, usually the local agent. Required.',
    }),
    scheme: choice({ default: 'http', of: ['http', 'https'], description: 'URL scheme.' }),
    service: text({ default: 'engram', description: 'The service whose instances are peers.' }),
    tag: optionalText({ description: 'Only instances with this tag.' }),
    token: optionalText({ secret: true, description: 'ACL token sent to Consul.' }),
    token_file: secretFile({ of: 'token', isReloaded: true }),
    passing_only: boolean({
      default: false,
      description: 'Only instances with passing checks, which a new node lacks at first.',
    }),
    datacenter: optionalText({ description: 'Defaults to that of the agent.' }),
    register: boolean({
      default: true,
      description: 'Register this node with an HTTP check while it runs.',
    }),
    refresh_ms: refresh('1m', 'Polling interval; ten times as long while the watch works.'),
    timeout_ms: timeLimit('5s', 'a look-up'),
  }),
  etcd: z.object({
    endpoints: endpoints({ description: 'Members of etcd. Required.' }),
    prefix: text({
      default: '/engram/peers/',
      description: 'Key prefix of peer addresses, unique to the cluster.',
    }),
    username: optionalText({ description: 'User name in etcd.' }),
    password: optionalText({ secret: true, description: 'Its password.' }),
    password_file: secretFile({ of: 'password' }),
    lease_ttl_ms: duration({
      default: '10s',
      minMs: 2_000,
      maxMs: 3_600_000,
      description: 'Registration TTL, above `timeout_ms`; rounded up to seconds.',
    }),
    register: boolean({
      default: true,
      description: 'Register this node while it runs.',
    }),
    refresh_ms: refresh('30s', 'Polling interval; ten times as long while the watch works.'),
    timeout_ms: timeLimit('5s', 'a request'),
  }),
  kubernetes: z.object({
    namespace: optionalName({
      like: 'default',
      most: 63,
      description: 'Defaults to that of this pod, or of the kubeconfig.',
    }),
    label_selector: text({ default: 'app=engram', description: 'Which pods, or which EndpointSlices, are peers.' }),
    port: swimPort('SWIM port of the pods.'),
    port_name: optionalName({
      like: 'swim',
      most: 15,
      description: 'Name of the SWIM port, in place of `port`. A peer without a port of that name is left out.',
    }),
    resource: choice({
      default: 'pods',
      of: ['pods', 'endpointslices'],
      description: 'Resource to watch. Unready addresses count, since a forming cluster has no ready ones.',
    }),
    kubeconfig: optionalText({
      isPath: true,
      description: 'Path of a kubeconfig; needs `@kubernetes/client-node`. Defaults to the service account of the pod.',
    }),
    refresh_ms: refresh('5m', 'Polling interval; ten times as long while the watch works.'),
    timeout_ms: timeLimit('10s', 'a request'),
  }),
  aws: z.object({
    region: optionalName({
      like: 'eu-central-1',
      most: 63,
      description: 'Defaults to `AWS_REGION` or the profile.',
    }),
    tag_key: text({ default: 'EngramCluster', description: 'Tag that marks the instances of a cluster.' }),
    tag_value: optionalText({ description: 'Value of that tag. Required.' }),
    port: swimPort('SWIM port of the instances.'),
    private_ip: boolean({ default: true, description: 'Use private addresses; public ones otherwise.' }),
    refresh_ms: refresh('1m', 'Polling interval. EC2 rate-limits requests.'),
    timeout_ms: timeLimit('10s', 'a request'),
  }),
  multicast: z.object({
    group: address({
      default: '239.255.79.46:7947',
      like: '239.255.79.46:7947',
      description: 'Multicast group and port. Clusters with different names can share it.',
    }),
    interface: optionalText({
      description: 'Address or name of the network interface. Defaults to the choice of the system.',
    }),
    ttl: wholeNumber({
      default: 1,
      min: 0,
      max: 255,
      description: 'Multicast TTL; 0 stays on this machine.',
    }),
    interval_ms: duration({
      default: '5s',
      minMs: 100,
      maxMs: 600_000,
      description: 'Announcement interval; at most 1m if the source is used.',
    }),
    refresh_ms: refresh('15s', 'Query interval, above `interval_ms`; ten times as long while the watch works.'),
  }),
});

/** The purpose of each table, in the order of the reference. */
export const discoveryTitles: Readonly<Record<string, string>> = {
  'cluster.discovery': 'How a node finds its first peers. A running cluster does not depend on these sources.',
  'cluster.discovery.static': 'Fixed addresses.',
  'cluster.discovery.dns': 'Source `dns`: SRV, A and AAAA records.',
  'cluster.discovery.consul': 'Source `consul`: the instances of a service in Consul.',
  'cluster.discovery.etcd': 'Source `etcd`: nodes that registered under a prefix.',
  'cluster.discovery.kubernetes': 'Source `kubernetes`: pods or EndpointSlices by label.',
  'cluster.discovery.aws': 'EC2 instances by tag, with the default credential chain. Needs `@aws-sdk/client-ec2`.',
  'cluster.discovery.multicast': 'Source `multicast`: announcements on one local network, for laptops and edge sites.',
};
