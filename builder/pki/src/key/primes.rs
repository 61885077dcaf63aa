//! Derives RSA primes from the cluster secret.
//!
//! Candidate 0, 1, 2, … is a derived byte string of the prime's length, with the two highest bits
//! and the lowest bit set. The first prime p for which p - 1 is coprime to the public exponent is
//! used (FIPS 186-5 A.1.3). A key therefore depends only on the secret and the label, and not on
//! the primality test.

use crate::{ClusterSecret, KeyLabel};
use crypto_bigint::{BoxedUint, Limb, NonZero, Word};
use crypto_primes::{Flavor, is_prime};
use zeroize::Zeroizing;

/// The public exponent of every key.
pub(super) const EXPONENT: u32 = 65_537;

/// Candidates are first trial-divided by every odd prime below this bound.
const TRIAL_DIVISION_BOUND: u32 = 4096;

/// Derives the two primes of a key, `N` bytes each.
pub(super) fn derive_prime_pair<const N: usize>(
    secret: &ClusterSecret,
    purpose: &str,
    label: &KeyLabel,
) -> [Zeroizing<BoxedUint>; 2] {
    let small = small_primes();
    let find = |which: &str, not: Option<&BoxedUint>| {
        let label = label.clone().with(which);
        (0_u64..)
            .map(|attempt| {
                let label = label.clone().with(attempt.to_string());
                let mut bytes = secret.expand::<N>(purpose, &label);
                bytes[0] |= 0xc0;
                bytes[N - 1] |= 1;
                Zeroizing::new(BoxedUint::from_be_slice_vartime(bytes.as_slice()))
            })
            .find(|candidate| {
                // FIPS 186-5 A.1.1: the primes must differ within their first 100 bits.
                let apart = |other: &BoxedUint| leading_bits(candidate) != leading_bits(other);
                not.is_none_or(apart)
                    && remainder_of(candidate, EXPONENT) != 1
                    && !has_small_factor(candidate, &small)
                    && is_prime(Flavor::Any, &**candidate)
            })
            .expect("one of 2^64 candidates is prime")
    };
    let first = find("p", None);
    let second = find("q", Some(&first));
    [first, second]
}

/// Returns the top 96 bits of a number.
fn leading_bits(number: &BoxedUint) -> BoxedUint {
    number >> (number.bits_precision() - 96)
}

/// Returns the odd primes below [`TRIAL_DIVISION_BOUND`], grouped so that each group's product fits in 32 bits.
fn small_primes() -> Vec<(u32, Vec<u32>)> {
    let is_odd_prime = |n: &u32| {
        (3..)
            .step_by(2)
            .take_while(|d| d * d <= *n)
            .all(|d| !n.is_multiple_of(d))
    };
    let mut groups: Vec<(u32, Vec<u32>)> = Vec::new();
    for prime in (3..TRIAL_DIVISION_BOUND).step_by(2).filter(is_odd_prime) {
        match groups.last_mut() {
            Some((product, group)) if product.checked_mul(prime).is_some() => {
                *product *= prime;
                group.push(prime);
            }
            _ => groups.push((prime, vec![prime])),
        }
    }
    groups
}

/// Returns `number` modulo `by`.
fn remainder_of(number: &BoxedUint, by: u32) -> Word {
    let by = NonZero::new(Limb::from(by)).expect("the divisor is not zero");
    number.rem_limb(by).0
}

fn has_small_factor(number: &BoxedUint, small: &[(u32, Vec<u32>)]) -> bool {
    small.iter().any(|(product, primes)| {
        let rest = remainder_of(number, *product);
        primes
            .iter()
            .any(|prime| rest.is_multiple_of((*prime).into()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn computes_residues() {
        let number = BoxedUint::from((1_u128 << 100) + 9);
        // 2^100 = 4 (mod 12), and 2^100 = (2^16)^6 * 16 = 16 (mod 65537).
        assert_eq!(remainder_of(&number, 12), 1);
        assert_eq!(remainder_of(&number, 65_537), 25);
        assert_eq!(remainder_of(&BoxedUint::from(14_u32), 7), 0);
    }

    #[test]
    fn small_prime_table_is_complete() {
        let all: Vec<u32> = small_primes().into_iter().flat_map(|(_, p)| p).collect();
        // There are 564 primes below 4096, including 2.
        assert_eq!((all.len(), all[0], all[562]), (563, 3, 4093));
        let small = small_primes();
        assert!(has_small_factor(&BoxedUint::from(4093_u32 * 5003), &small));
        assert!(!has_small_factor(&BoxedUint::from(5003_u32 * 5009), &small));
    }

    #[test]
    fn distinguishes_primes_from_composites() {
        // The largest 1024-bit prime is 2^1024 - 105.
        let below_end = |by: u32| BoxedUint::max(1024) - BoxedUint::from(by - 1);
        assert!(is_prime(Flavor::Any, &below_end(105)));
        assert!(!is_prime(Flavor::Any, &below_end(103)));
    }
}
