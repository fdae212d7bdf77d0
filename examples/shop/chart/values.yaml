image: shop:1
host: shop.localhost
password: for-development
