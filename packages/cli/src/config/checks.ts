/** Rules that involve several keys. */
import { relative, resolve, sep } from 'node:path';
import { isLoopback, isUnspecified, type Address } from '@engram/kernel/internal/core';
import { overlap, type Check } from './check.js';
import { clusterChecks } from './cluster-checks.js';
import type { Config } from './schema.js';
import { formatDuration, formatSize } from './sizes.js';
import { tlsChecks } from './tls-checks.js';

export const checks: readonly Check[] = [
  {
    key: 'server.grpc_bind',
    needs: ['server.http_bind'],
    complaint: ({ server }) => overlap(server.grpc_bind, server.http_bind, 'server.http_bind'),
  },
  exposure('server.http_bind', (config) => config.server.http_bind),
  exposure('server.grpc_bind', (config) => config.server.grpc_bind),
  {
    key: 'server.allowed_hosts',
    complaint: ({ server }) =>
      server.allowed_hosts.includes('*')
        ? {
            as: 'warn',
            reason:
              'allows every host name: a web page that is open on a machine that reaches this node can read and write here',
          }
        : undefined,
  },
  {
    key: 'server.request_timeout_ms',
    needs: ['server.headers_timeout_ms'],
    complaint: ({ server }) =>
      server.request_timeout_ms >= server.headers_timeout_ms
        ? undefined
        : {
            reason: `must be at least server.headers_timeout_ms (${formatDuration(server.headers_timeout_ms)}), which is a part of it`,
          },
  },
  {
    key: 'limits.batch_body_bytes',
    needs: ['limits.body_bytes'],
    complaint: ({ limits }) =>
      limits.batch_body_bytes >= limits.body_bytes
        ? undefined
        : {
            reason: `must be at least limits.body_bytes (${formatSize(limits.body_bytes)}), or a batch could carry less than a single store`,
          },
  },
  {
    key: 'limits.request_bytes_in_flight',
    needs: ['limits.body_bytes', 'limits.batch_body_bytes', 'limits.line_bytes'],
    complaint: ({ limits }) => {
      const largest = Math.max(limits.body_bytes, limits.batch_body_bytes);
      if (limits.line_bytes > Math.max(largest, limits.request_bytes_in_flight))
        return {
          reason: `must be at least limits.line_bytes (${formatSize(limits.line_bytes)}), or such a line could never be accepted`,
        };
      return limits.request_bytes_in_flight >= largest
        ? undefined
        : {
            reason: `must hold at least one body of the largest size (${formatSize(largest)}), or that body could never be accepted`,
          };
    },
  },
  {
    key: 'network.max_message_size',
    complaint: ({ network }) =>
      network.max_message_size > contentBytesMax
        ? undefined
        : {
            as: 'warn',
            reason: `holds no memory of the longest content (${formatSize(contentBytesMax)}): those can be stored over HTTP but not over gRPC`,
          },
  },
  {
    key: 'wal.queue_bytes',
    needs: ['wal.group_bytes'],
    complaint: ({ wal }) =>
      wal.queue_bytes >= wal.group_bytes
        ? undefined
        : {
            reason: `must be at least wal.group_bytes (${formatSize(wal.group_bytes)}), or a full group could never form`,
          },
  },
  {
    key: 'wal.segment_bytes',
    needs: ['wal.group_bytes'],
    complaint: ({ wal }) =>
      wal.segment_bytes >= wal.group_bytes + segmentHeaderBytesMax
        ? undefined
        : {
            reason: `must be larger than wal.group_bytes (${formatSize(wal.group_bytes)}) by at least ${formatSize(segmentHeaderBytesMax)}, because a group lies in one segment`,
          },
  },
  ...tlsChecks,
  {
    key: 'backup.directory',
    needs: ['node.data_dir'],
    complaint: ({ backup, node }) => {
      if (backup.directory === undefined) return undefined;
      const way = relative(resolve(node.data_dir), resolve(backup.directory));
      return way === '..' || way.startsWith(`..${sep}`)
        ? undefined
        : {
            reason: `is inside node.data_dir (${node.data_dir}): whatever destroys the data would destroy its backups`,
          };
    },
  },
  {
    key: 'backup.archive_every_ms',
    complaint: ({ backup }) =>
      backup.archive_every_ms === undefined || backup.directory !== undefined
        ? undefined
        : { reason: 'needs backup.directory, where the archive is written' },
  },
  ...clusterChecks,
];

/**
 * The longest content of a memory. The API guarantees it, so it is not configurable. Repeated here so that reading a
 * configuration does not load the engine.
 */
const contentBytesMax = 1_048_576;

/** Upper bound for the header of a segment. */
const segmentHeaderBytesMax = 4_096;

/** Listening beyond loopback without authentication must be confirmed, and causes a warning even then. */
function exposure(key: 'server.http_bind' | 'server.grpc_bind', bindOf: (config: Config) => Address): Check {
  return {
    key,
    needs: ['server.auth_mode', 'server.allow_unauthenticated'],
    complaint: (config) => {
      if (config.server.auth_mode === 'keys' || isLoopback(bindOf(config).host)) return undefined;
      const reach = isUnspecified(bindOf(config).host) ? 'all network interfaces' : 'other machines';
      if (config.server.allow_unauthenticated)
        return {
          as: 'warn',
          reason: `listens for ${reach} without authentication: anyone who can reach it may read, write and forget`,
        };
      return {
        reason: `would listen for ${reach}, and server.auth_mode is "${config.server.auth_mode}": anyone who can reach it could read, write and forget`,
        suggestion:
          'Set server.auth_mode = "keys", or bind to 127.0.0.1, or set server.allow_unauthenticated = true when something in front of it restricts access.',
      };
    },
  };
}
