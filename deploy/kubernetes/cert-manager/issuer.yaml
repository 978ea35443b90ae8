# A CA for this cluster only. Anyone who can create a Certificate in the namespace can obtain any name from it.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: loquet-self-signed
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: loquet-ca
spec:
  secretName: loquet-ca
  issuerRef: {name: loquet-self-signed}
  isCA: true
  commonName: Loquet CA
  duration: 87600h
  # The key stays, so that certificates from before and after a renewal of the CA accept each other.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: loquet
spec:
  ca: {secretName: loquet-ca}
