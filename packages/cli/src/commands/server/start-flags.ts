import type { Command } from 'commander';
import { choicesFor } from './fetch-models.js';
import { collect } from '../connection/remote.js';

/** The flags that override the configuration, for `start` and for `config check`, which shows their effect. */
export function withStartFlags(command: Command): Command {
  return command
    .option('-c, --config <file>', 'TOML file (default: ENGRAM_CONFIG)')
    .option('--http-port <port>', 'port of HTTP; 0 takes any free one (default: 7432)')
    .option('--grpc-port <port>', 'port of gRPC; 0 takes any free one (default: 50051)')
    .option('-d, --data-dir <dir>', 'where the data lives (default: ./data)')
    .option('--node-id <id>', 'name of the node (default: generated at the first start and kept)')
    .option('--embedder <model>', `find memories by their meaning too: ${choicesFor('embedder')} (default: by words)`)
    .option('--reranker <model>', `rerank the best hits: ${choicesFor('reranker')}`)
    .option('--log-level <level>', 'least severe message that is written (default: info)')
    .option(
      '--cluster-mode <mode>',
      'single, or distributed to take part in a cluster (default: single; required if the node belongs to a cluster)',
    )
    .option(
      '--seed <address>',
      'SWIM address of another node, such as 10.0.0.5:7946; turns the cluster on; repeat for several',
      collect,
    )
    .option('--swim-port <port>', 'port of SWIM, UDP and TCP; 0 takes any free one (default: 7946)');
}
