/** A minimal gRPC client of etcd's Lock API. Its JSON gateway would triple the CPU that etcd needs for a call. */
import { randomInt } from 'node:crypto';
import { GrpcConnection, grpcMessage } from '../peers/grpc-connection.js';

type LockOnce = () => Promise<void>;

/** Each caller has one lease for all its locks, like a session of etcd's Go client. */
export async function etcdLocks(url: string): Promise<(name: string) => Promise<LockOnce>> {
  const method = async (path: string): Promise<(message: Buffer) => Promise<void>> => {
    const connection = await GrpcConnection.open(url, path);
    return async (message) => {
      if (!(await connection.call(message))) throw new Error(`etcd has refused ${path}`);
    };
  };
  const grant = await method('/etcdserverpb.Lease/LeaseGrant');
  const [lock, unlock] = [await method('/v3lockpb.Lock/Lock'), await method('/v3lockpb.Lock/Unlock')];
  return async (name) => {
    const lease = randomInt(1, 2 ** 31);
    await grant(grpcMessage(3_600, lease));
    return async () => {
      await lock(grpcMessage(Buffer.from(name), lease));
      await unlock(grpcMessage(Buffer.from(`${name}/${lease.toString(16)}`)));
    };
  };
}
