# A shop of gRPC and HTTP/2 services, and its shopper. prepare.sh runs first.
FROM registry.example/workloads:e2e
COPY requirements.txt /tmp/
RUN /usr/local/bin/python3 -m venv /opt/venv \
 && /opt/venv/bin/pip install -q --no-cache-dir --no-deps -r /tmp/requirements.txt \
 && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 \
        -subj /CN=catalog -addext subjectAltName=DNS:catalog -keyout tls.key -out tls.crt
ENV PATH=/opt/venv/bin:/usr/sbin:/usr/bin SSL_CERT_FILE=/srv/tls.crt
COPY bin/ /usr/bin/
COPY node_modules/ node_modules/
COPY cart.js checkout.py shopper.py witness.py ./
