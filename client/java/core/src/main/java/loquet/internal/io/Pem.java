package loquet.internal.io;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.KeyException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Signature;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.interfaces.RSAKey;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;

/** Parses certificates, and unencrypted keys in the formats PKCS #8, PKCS #1 (RSA) and SEC 1 (EC). */
final class Pem {
    private static final Pattern BLOCK = Pattern.compile("-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END \\1-----", Pattern.DOTALL);
    private static final int SEQUENCE = 0x30;
    private static final int OCTET_STRING = 0x04;
    private static final byte[] VERSION_0 = {0x02, 1, 0};

    private Pem() {
    }

    /** Returns at least one certificate. */
    static List<X509Certificate> certificates(String text) throws GeneralSecurityException {
        List<X509Certificate> certificates = new ArrayList<>();
        CertificateFactory factory = CertificateFactory.getInstance("X.509");
        for (MatchResult block : blocks(text, "CERTIFICATE")) {
            certificates.add((X509Certificate) factory.generateCertificate(new ByteArrayInputStream(decode(block))));
        }
        if (certificates.isEmpty()) {
            throw new CertificateException("there is no certificate in PEM format");
        }
        return certificates;
    }

    /** Returns the first private key, which must belong to {@code publicKey}. */
    static PrivateKey privateKey(String text, PublicKey publicKey) throws GeneralSecurityException {
        MatchResult block = blocks(text, "PRIVATE KEY").stream().findFirst()
                .orElseThrow(() -> new KeyException("there is no private key in PEM format"));
        if (block.group().contains("ENCRYPTED")) {
            throw new KeyException("the key is encrypted; use a key without a passphrase");
        }
        byte[] encoded = block.group(1).equals("PRIVATE KEY") ? decode(block) : toPkcs8(decode(block), publicKey);
        try {
            PrivateKey key = KeyFactory.getInstance(publicKey.getAlgorithm()).generatePrivate(new PKCS8EncodedKeySpec(encoded));
            if (matches(key, publicKey)) {
                return key;
            }
        } catch (GeneralSecurityException e) {
            throw new KeyException("the key is malformed or does not match the certificate", e);
        }
        throw new KeyException("the key does not match the certificate");
    }

    private static List<MatchResult> blocks(String text, String labelSuffix) {
        return BLOCK.matcher(text).results().filter(block -> block.group(1).endsWith(labelSuffix)).toList();
    }

    private static byte[] decode(MatchResult block) throws GeneralSecurityException {
        try {
            return Base64.getMimeDecoder().decode(block.group(2));
        } catch (IllegalArgumentException e) {
            throw new GeneralSecurityException("the PEM data is malformed", e);
        }
    }

    private static boolean matches(PrivateKey key, PublicKey publicKey) throws GeneralSecurityException {
        if (key instanceof RSAKey own && publicKey instanceof RSAKey certified) {
            return own.getModulus().equals(certified.getModulus());
        }
        Signature signature = Signature.getInstance(key.getAlgorithm().equals("EC") ? "SHA256withECDSA" : key.getAlgorithm());
        signature.initSign(key);
        signature.update(VERSION_0);
        byte[] signed = signature.sign();
        signature.initVerify(publicKey);
        signature.update(VERSION_0);
        return signature.verify(signed);
    }

    /** Wraps a PKCS #1 or SEC 1 key in PKCS #8, the only format that the JDK reads. The public key supplies the algorithm identifier. */
    private static byte[] toPkcs8(byte[] key, PublicKey publicKey) {
        ByteBuffer info = ByteBuffer.wrap(publicKey.getEncoded());
        readHeader(info);
        int start = info.position();
        int length = readHeader(info);
        return der(SEQUENCE, VERSION_0, Arrays.copyOfRange(info.array(), start, info.position() + length), der(OCTET_STRING, key));
    }

    /** Consumes the tag and length of a valid DER value, and returns the length. */
    private static int readHeader(ByteBuffer der) {
        der.get();
        int first = der.get() & 0xff;
        int length = first < 0x80 ? first : 0;
        for (int i = 0x80; i < first; i++) {
            length = length << 8 | der.get() & 0xff;
        }
        return length;
    }

    private static byte[] der(int tag, byte[]... parts) {
        int length = Arrays.stream(parts).mapToInt(part -> part.length).sum();
        int lengthBytes = length < 0x80 ? 0 : Integer.BYTES - Integer.numberOfLeadingZeros(length) / 8;
        ByteArrayOutputStream output = new ByteArrayOutputStream();
        output.write(tag);
        output.write(lengthBytes == 0 ? length : 0x80 | lengthBytes);
        for (int i = lengthBytes - 1; i >= 0; i--) {
            output.write(length >>> 8 * i);
        }
        Arrays.stream(parts).forEach(output::writeBytes);
        return output.toByteArray();
    }
}
