package tidemark.upstream;

import java.math.BigInteger;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.KeyPairGeneratorSpi;
import java.security.Provider;
import java.security.SecureRandom;
import java.security.Security;
import java.security.interfaces.RSAPrivateCrtKey;
import java.security.spec.RSAKeyGenParameterSpec;
import java.security.spec.RSAPrivateCrtKeySpec;
import java.security.spec.RSAPublicKeySpec;

/**
 * Generates the RSA keys of the TLS tests, which would otherwise spend most of their time on finding primes. The keys
 * share a modulus and differ in their exponents. That is insecure, but no key verifies the signature of another.
 */
public final class CheapRsaKeys extends KeyPairGeneratorSpi {
    private static RSAPrivateCrtKey template;
    private static BigInteger exponent = RSAKeyGenParameterSpec.F4;

    static void install() {
        Provider provider = new Provider("CheapRsaKeys", "1", "RSA keys for tests") {
            private static final long serialVersionUID = 1;
        };
        provider.put("KeyPairGenerator.RSA", CheapRsaKeys.class.getName());
        Security.insertProviderAt(provider, 1);
    }

    /** All keys have the JDK's default size. */
    @Override
    public void initialize(int size, SecureRandom random) {}

    @Override
    public KeyPair generateKeyPair() {
        return Unchecked.call(CheapRsaKeys::next);
    }

    private static synchronized KeyPair next() throws GeneralSecurityException {
        if (template == null) {
            KeyPair first = KeyPairGenerator.getInstance("RSA", "SunRsaSign").generateKeyPair();
            template = (RSAPrivateCrtKey) first.getPrivate();
        }
        BigInteger pMinusOne = template.getPrimeP().subtract(BigInteger.ONE);
        BigInteger qMinusOne = template.getPrimeQ().subtract(BigInteger.ONE);
        BigInteger totient = pMinusOne.multiply(qMinusOne);
        do {
            exponent = exponent.add(BigInteger.TWO);
        } while (!exponent.gcd(totient).equals(BigInteger.ONE));
        BigInteger secret = exponent.modInverse(totient);
        KeyFactory keys = KeyFactory.getInstance("RSA");
        return new KeyPair(keys.generatePublic(new RSAPublicKeySpec(template.getModulus(), exponent)),
            keys.generatePrivate(new RSAPrivateCrtKeySpec(template.getModulus(), exponent, secret, template.getPrimeP(),
                template.getPrimeQ(), secret.mod(pMinusOne), secret.mod(qMinusOne), template.getCrtCoefficient())));
    }
}
