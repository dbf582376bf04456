import type { MerkleTree } from 'merkletreejs';

export function loadMerkleTree(): typeof MerkleTree;
