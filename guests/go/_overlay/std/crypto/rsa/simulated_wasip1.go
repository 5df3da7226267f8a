package rsa

import (
	"crypto/rand"
	"encoding/binary"
	"math/big"
)

// simulatedOffsets describes 64 primes for each size of key. Prime number i is the first prime from
// (0xC0 + i) << (size/2 - 8) on that suits the exponent 65537, and the table has its distance from there.
var simulatedOffsets = map[int]*[64]int64{
	2048: {
		1037, 973, 1385, 161, 45, 77, 1555, 193, 197, 1277, 385, 881, 2435, 1261, 615, 617,
		1125, 3, 121, 483, 1065, 313, 1585, 137, 287, 381, 515, 389, 277, 105, 2387, 1723,
		309, 629, 175, 699, 919, 63, 461, 115, 55, 891, 53, 253, 915, 127, 501, 399,
		1627, 375, 237, 875, 7, 599, 25, 1485, 1875, 1273, 7, 77, 1117, 723, 2195, 749,
	},
	3072: {
		1837, 1, 285, 161, 583, 375, 461, 405, 47, 43, 145, 311, 2255, 2013, 95, 739,
		321, 395, 2771, 393, 1359, 1673, 663, 1347, 1193, 3735, 185, 3089, 2971, 1473, 817, 2443,
		3069, 1589, 1381, 2481, 329, 4047, 1581, 2581, 3189, 825, 23, 63, 2507, 2161, 6285, 569,
		1637, 271, 59, 161, 97, 1989, 881, 489, 1263, 1873, 951, 915, 589, 3, 935, 133,
	},
	4096: {
		439, 1143, 1517, 329, 2875, 1635, 1325, 639, 303, 1631, 489, 5421, 1727, 2227, 741, 1385,
		435, 3609, 757, 175, 605, 353, 1275, 791, 485, 1527, 21, 473, 747, 2981, 871, 2083,
		263, 1157, 3511, 2987, 1925, 1315, 2081, 3263, 819, 441, 1063, 5257, 1203, 157, 1273, 2837,
		2857, 1135, 279, 2875, 49, 4181, 3101, 597, 2439, 1477, 837, 3, 451, 9, 2577, 1337,
	},
}

// simulatedPair numbers the pair of primes of the last key. It starts at random, and does not repeat soon.
var simulatedPair uint32

// simulatedKey returns a valid key that is made of known primes, or nil for an unusual size. The search for new primes
// takes up to a minute in WebAssembly, and a simulated cluster has no secrets to protect.
func simulatedKey(bits int) *PrivateKey {
	offsets := simulatedOffsets[bits]
	if offsets == nil {
		return nil
	}

	if simulatedPair == 0 {
		var seed [2]byte
		rand.Read(seed[:])
		simulatedPair = uint32(binary.LittleEndian.Uint16(seed[:]))
	}
	simulatedPair++

	prime := func(number uint32) *big.Int {
		start := new(big.Int).Lsh(big.NewInt(0xC0+int64(number)), uint(bits/2-8))
		return start.Add(start, big.NewInt(offsets[number]))
	}
	p := prime(simulatedPair % 64)
	q := prime((simulatedPair + 1 + simulatedPair/64%31) % 64)

	exponent := big.NewInt(65537)
	belowP := new(big.Int).Sub(p, big.NewInt(1))
	belowQ := new(big.Int).Sub(q, big.NewInt(1))
	key := &PrivateKey{
		PublicKey: PublicKey{N: new(big.Int).Mul(p, q), E: 65537},
		D:         new(big.Int).ModInverse(exponent, new(big.Int).Mul(belowP, belowQ)),
		Primes:    []*big.Int{p, q},
		// Precompute would use slower, constant-time code for these.
		Precomputed: PrecomputedValues{
			Dp:   new(big.Int).ModInverse(exponent, belowP),
			Dq:   new(big.Int).ModInverse(exponent, belowQ),
			Qinv: new(big.Int).ModInverse(q, p),
		},
	}
	key.Precompute()
	return key
}
